"""A member, given its id, or a client of the same object as in shop.mjs. See test_pair.py."""

import asyncio
import os
import sys

import libraft


class Shop:
    def __init__(self):
        self.stock = {}

    @libraft.command
    def add_item(self, name, count=1, *, dry_run=False):
        if count < 0:
            raise LookupError("sold out")
        total = self.stock.get(name, 0) + count
        if not dry_run:
            self.stock[name] = total
        return total

    @libraft.query
    def count_of(self, name):
        return self.stock.get(name, 0)

    @libraft.query
    def echo(self, value):
        return value


async def run_client(shop):
    values = [2**64 + 1, -(2**53), 0.5, 1e20, "é\U0001f600", None, {"a_b": [True]}]
    assert repr(shop.echo(values)) == repr(values)
    assert shop.add_item(name="plum", dry_run=True) == 1
    assert shop.add_item.options(idempotency_key="trial")("é", 2, dry_run=True) == 2
    counts = shop.count_of.watch("plum")
    assert [next(counts), shop.add_item("plum", count=2), next(counts)] == [0, 2, 2]
    try:
        shop.add_item("plum", -1)
    except libraft.CommandError as error:
        print(error, flush=True)

    stop = asyncio.Future()
    asyncio.get_running_loop().add_reader(0, lambda: stop.set_result(input()))

    async def add(name):
        count = 0
        while not stop.done():
            count += 1
            assert await shop.add_item.options(timeout=60).aio(name) == count
        return count

    print(sum(await asyncio.gather(*(add(f"item-{n}") for n in range(8)))), flush=True)
    assert [shop.add_item("plum"), next(counts)] == [3, 3]
    print("done", flush=True)


role, key, *addresses = sys.argv[1:]
if role == "client":
    with libraft.connect(Shop, addresses, key, timeout=60) as shop:
        asyncio.run(run_client(shop))
else:
    options = {"cluster_key": key, "clients_max": 8, "tick_ms": 50, "snapshot_entries": 100}
    members = dict(enumerate(addresses, start=1))
    directory = f"member-{role}"
    with libraft.replicate(
        Shop(), cluster="shop", node_id=int(role), directory=directory, members=members, **options
    ):
        os.read(0, 1)
