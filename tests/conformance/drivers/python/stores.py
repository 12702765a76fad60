"""The commands of the store: see PROTOCOL.md."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import libraft
from libraft import AsyncStore, Compare, Operation
from libraft.store import AsyncLease, AsyncLock, AsyncWatch, Item, Page
from words import Arguments, addresses, number, numbers, seconds, text, to_hex, unhex

Command = Callable[[Arguments], Awaitable[str]]
COMMANDS: dict[str, Command] = {}
RELATIONS = {"equal": "==", "not_equal": "!=", "less": "<", "greater": ">"}

stores: dict[int, AsyncStore] = {}
watches: dict[str, AsyncWatch] = {}
leases: dict[str, AsyncLease] = {}
locks: dict[str, AsyncLock] = {}


def command(function: Command) -> Command:
    COMMANDS[function.__name__] = function
    return function


def store_of(arguments: Arguments) -> AsyncStore:
    return stores[number(arguments, "node")]


def held(arguments: Arguments) -> AsyncLease | AsyncLock:
    return leases.get(arguments["name"]) or locks[arguments["name"]]


def data(arguments: Arguments, *names: str) -> dict[str, Any]:
    """The arguments in HEX that are present in the request."""
    return {name: unhex(arguments[name]) for name in names if name in arguments}


def key_range(arguments: Arguments) -> dict[str, Any]:
    return data(arguments, "key", "prefix", "start", "end")


def listed(arguments: Arguments, name: str) -> list[list[str]]:
    word = arguments.get(name, "-")
    return [] if word == "-" else [part.split(":") for part in word.split(",")]


def item_word(item: Item | None) -> str:
    if item is None:
        return "-"
    counters = f"{item.create_revision}:{item.mod_revision}:{item.version}:{item.lease}"
    return f"{to_hex(item.key)}:{to_hex(item.value)}:{counters}"


def compare(key: str, field: str, relation: str, operand: str) -> Compare:
    make: Callable[..., Compare] = getattr(Compare, field)
    target = unhex(operand) if field == "value" else int(operand)
    return make(unhex(key), RELATIONS[relation], target)


def operation(parts: list[str]) -> Operation:
    match parts:
        case ["get", key]:
            return Operation.get(unhex(key))
        case ["get_prefix", key]:
            return Operation.get(prefix=unhex(key))
        case ["put", key, value, lease]:
            return Operation.put(unhex(key), unhex(value), lease=int(lease))
        case ["delete", key]:
            return Operation.delete(unhex(key))
        case ["delete_prefix", key]:
            return Operation.delete(prefix=unhex(key))
        case ["increment", key, amount]:
            return Operation.increment(unhex(key), int(amount))
    raise ValueError(f"there is no operation {parts}")


def result_word(kind: str, result: Page | int | None) -> str:
    if isinstance(result, Page):
        return f"get:{result.count}:{to_hex(result.items[0].value if result.items else b'')}"
    return "put" if result is None else f"{kind.removesuffix('_prefix')}:{result}"


def start(node: libraft.Node, arguments: Arguments) -> None:
    members = addresses(arguments["members"])
    options = numbers(arguments, "proposal_timeout_ms")
    store = node.start_store(number(arguments, "group"), initial_members=members, **options)
    stores[number(arguments, "node")] = AsyncStore(store)


@command
async def store_open(arguments: Arguments) -> str:
    stores[number(arguments, "node")] = await asyncio.to_thread(
        AsyncStore.open,
        cluster=arguments["cluster"],
        node_id=number(arguments, "node"),
        directory=text(arguments["directory"]),
        members=addresses(arguments["members"]),
        **numbers(arguments, "tick_ms", "election_ticks", "heartbeat_ticks", "proposal_timeout_ms"),
    )
    return ""


@command
async def store_ready(arguments: Arguments) -> str:
    await store_of(arguments).wait_ready(**seconds(arguments, "timeout"))
    return ""


@command
async def store_close(arguments: Arguments) -> str:
    await store_of(arguments).close()
    return ""


@command
async def store_put(arguments: Arguments) -> str:
    given = data(arguments, "key", "value", "idempotency_key") | numbers(arguments, "lease")
    given |= seconds(arguments, "timeout")
    return f"revision={await store_of(arguments).put(**given)}"


@command
async def store_get(arguments: Arguments) -> str:
    item = await store_of(arguments).get(unhex(arguments["key"]), **seconds(arguments, "timeout"))
    return "found=0" if item is None else f"found=1 item={item_word(item)}"


@command
async def store_range(arguments: Arguments) -> str:
    page = await store_of(arguments).range(
        **key_range(arguments),
        **numbers(arguments, "revision", "limit"),
        keys_only=arguments.get("keys_only") == "1",
        count=arguments.get("count") == "1",
        local=arguments.get("local") == "1",
    )
    items = ",".join(map(item_word, page.items)) or "-"
    return f"count={page.count} more={int(page.more)} revision={page.revision} items={items}"


@command
async def store_delete(arguments: Arguments) -> str:
    store = store_of(arguments)
    if "key" in arguments:
        return f"deleted={int(await store.delete(unhex(arguments['key'])))}"
    return f"deleted={await store.delete_range(**key_range(arguments))}"


@command
async def store_increment(arguments: Arguments) -> str:
    given = data(arguments, "key", "idempotency_key") | numbers(arguments, "amount")
    return f"value={await store_of(arguments).increment(**given)}"


@command
async def store_compare_and_set(arguments: Arguments) -> str:
    given: dict[str, Any] = {"expected": None, **data(arguments, "key", "expected", "value")}
    return f"succeeded={int(await store_of(arguments).compare_and_set(**given))}"


@command
async def store_txn(arguments: Arguments) -> str:
    compares = [compare(*parts) for parts in listed(arguments, "compares")]
    if "guard" in arguments:
        compares.append(locks[arguments["guard"]].guard)
    then, otherwise = listed(arguments, "then"), listed(arguments, "otherwise")
    done = await store_of(arguments).txn(
        compares,
        map(operation, then),
        map(operation, otherwise),
        **data(arguments, "idempotency_key"),
    )
    executed = zip(then if done.succeeded else otherwise, done.results, strict=True)
    results = ",".join(result_word(parts[0], result) for parts, result in executed) or "-"
    return f"succeeded={int(done.succeeded)} revision={done.revision} results={results}"


@command
async def store_compact(arguments: Arguments) -> str:
    await store_of(arguments).compact(number(arguments, "revision"))
    return ""


@command
async def store_status(arguments: Arguments) -> str:
    now = await store_of(arguments).status()
    return (
        f"revision={now.revision} compacted_revision={now.compacted_revision} keys={now.keys} "
        f"leases={now.leases} watchers={now.watchers} quota_bytes={now.limits.quota_bytes}"
    )


@command
async def store_set_quota(arguments: Arguments) -> str:
    await store_of(arguments).set_limits(quota_bytes=number(arguments, "quota_bytes"))
    return ""


@command
async def store_watch(arguments: Arguments) -> str:
    given = key_range(arguments) | numbers(arguments, "after")
    watches[arguments["name"]] = await store_of(arguments).watch(**given)
    return ""


@command
async def store_next(arguments: Arguments) -> str:
    event = await anext(watches[arguments["name"]])
    return f"kind={event.kind} item={item_word(event.item)} previous={item_word(event.previous)}"


@command
async def store_lease(arguments: Arguments) -> str:
    auto_renew = arguments["auto_renew"] == "1"
    lease = await store_of(arguments).lease(**seconds(arguments, "ttl"), auto_renew=auto_renew)
    leases[arguments["name"]] = lease
    return f"id={lease.id}"


@command
async def store_renew(arguments: Arguments) -> str:
    await leases[arguments["name"]].renew()
    return ""


@command
async def store_revoke(arguments: Arguments) -> str:
    await leases[arguments["name"]].revoke()
    return ""


def keep(arguments: Arguments, lock: AsyncLock) -> str:
    leases.pop(arguments["name"], None)
    locks[arguments["name"]] = lock
    return f"token={lock.token} lease={lock.lease_id}"


@command
async def store_lock(arguments: Arguments) -> str:
    given = seconds(arguments, "ttl", "timeout") | data(arguments, "value")
    return keep(arguments, await store_of(arguments).lock(unhex(arguments["lock"]), **given))


@command
async def store_try_lock(arguments: Arguments) -> str:
    given = seconds(arguments, "ttl") | data(arguments, "value")
    lock = await store_of(arguments).try_lock(unhex(arguments["lock"]), **given)
    return "acquired=0" if lock is None else f"acquired=1 {keep(arguments, lock)}"


@command
async def store_unlock(arguments: Arguments) -> str:
    return f"was_valid={int(await locks[arguments['name']].unlock())}"


@command
async def store_valid(arguments: Arguments) -> str:
    return f"valid={int(held(arguments).valid_for > 0)}"


@command
async def store_lost(arguments: Arguments) -> str:
    await held(arguments).lost
    return ""


@command
async def store_holder(arguments: Arguments) -> str:
    item = await store_of(arguments).holder(unhex(arguments["lock"]))
    if item is None:
        return "found=0"
    return f"found=1 token={item.create_revision} value={to_hex(item.value)}"
