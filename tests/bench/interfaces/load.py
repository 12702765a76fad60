"""What the members in Python share: the lines of run.py, and the calls in flight."""

import asyncio
import itertools
import sys
import time

KEYS = 100_000
_numbers = itertools.count()


def next_key():
    """Visits all keys, in a scattered order."""
    return f"k/{next(_numbers) * 7919 % KEYS:06}"


def next_item(text):
    """The next key, and a value that it has not had."""
    number = next(_numbers)
    return f"k/{number * 7919 % KEYS:06}", f"{number:08}{text[8:]}"


def serve(leads, measure):
    for line in sys.stdin:
        if line == "leads\n":
            print("true" if leads() else "false", flush=True)
        else:
            call, size_bytes, in_flight, seconds = line.split()
            print(measure(call, int(size_bytes), int(in_flight), float(seconds)), flush=True)


def blocking(call, seconds):
    began, count = time.perf_counter(), 0
    while time.perf_counter() < began + seconds:
        call()
        count += 1
    return count / (time.perf_counter() - began)


async def awaited(call, in_flight, seconds):
    async def repeat():
        count = 0
        while time.perf_counter() < began + seconds:
            await call()
            count += 1
        return count

    began = time.perf_counter()
    counts = await asyncio.gather(*(repeat() for _ in range(in_flight)))
    return sum(counts) / (time.perf_counter() - began)
