"""What is particular to `evaluate` and `wake_at` in Python. The conformance suite has the rest."""

import asyncio
import errno
import os
from collections.abc import Callable
from typing import Any

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, fails, wait_for
from libraft import Batch, Code, Evaluation
from libraft.testing import Cluster, entries, wake_time_ms


def draw(batch: Batch) -> Evaluation:
    tokens = [os.urandom(8) for _ in batch.requests]
    return Evaluation(tokens, b"".join(tokens))


class Tokens(Counter):
    evaluates_from = 0

    def __init__(self, evaluate: Callable[[Batch], Any] = draw) -> None:
        super().__init__()
        self.evaluate = evaluate
        self.tokens = b""

    def apply(self, entries: list[libraft.Entry]) -> list[bytes]:
        self.tokens += b"".join(entry.data for entry in entries if entry.is_effect)
        return super().apply(entries)


def start(node: libraft.Node, machine: Counter) -> libraft.Group:
    group = node.start_group(1, machine, initial_members=ALONE, proposal_timeout_ms=60_000)
    group.wait_ready(TIMEOUT_S).result()
    return group


def raising(error: Exception) -> Tokens:
    def evaluate(batch: Batch) -> Evaluation:
        if b"bad" in batch.requests:
            raise error
        return draw(batch)

    return Tokens(evaluate)


def test_all_nodes_of_a_test_cluster_get_the_same_tokens() -> None:
    machines: dict[int, Tokens] = {}

    def start_node(node: libraft.testing.ClusterNode) -> libraft.Group:
        machines[node.node_id] = Tokens()
        return node.start_group(1, machines[node.node_id], proposal_timeout_ms=60_000)

    with Cluster(start_node) as cluster:
        tokens = [cluster[n].propose(b"draw", idempotent=True).result().value for n in (1, 2, 3)]
        cluster.restart(2)
        assert [machine.tokens for machine in machines.values()] == [b"".join(tokens)] * 3


def test_methods_that_only_have_the_names_stay_the_programs_own(open_node: OpenNode) -> None:
    class Rules:
        async def evaluate(self) -> None: ...

        def wake_at(self, time_ms: int | None) -> None:
            self.woken_at_ms = time_ms

    class Older(Counter, Rules):
        pass

    machine = Older()
    names = set(vars(machine))
    assert start(open_node(), machine).propose(b"+1").result().value[0] == 1
    assert set(vars(machine)) == names
    machine.wake_at(7)
    assert (machine.woken_at_ms, wake_time_ms(machine)) == (7, None)


def test_a_machine_that_cannot_evaluate_does_not_start(open_node: OpenNode) -> None:
    async def evaluate(batch: Batch) -> None: ...

    node = open_node()
    cases: list[tuple[Counter, Any, str]] = [
        (Counter(), 0, "has no `evaluate`"),
        (Tokens(), True, "evaluates_from"),
        (Tokens(evaluate), 0, "no event loop"),
    ]
    for machine, version, message in cases:
        machine.evaluates_from = version
        with fails(Code.INVALID_ARGUMENT, message):
            start(node, machine)


@pytest.mark.parametrize("error", [KeyError("pear"), OSError(errno.ENOENT, "pear")], ids=repr)
def test_an_exception_fails_its_request_and_only_the_log_has_its_trace(
    open_node: OpenNode, caplog: pytest.LogCaptureFixture, error: Exception
) -> None:
    group = start(open_node(), raising(error))
    first, failed, last = group.propose_batch([b"good", b"bad", b"good"]).result()
    assert isinstance(first, libraft.Completion) and isinstance(last, libraft.Completion)
    assert isinstance(failed, libraft.StateMachineError) and failed.code == Code.EVALUATE_FAILED
    assert "pear" in failed.message and "raise error" not in failed.message
    assert "raise error" in caplog.text


@pytest.mark.parametrize(
    "error",
    [MemoryError(), libraft.HostFaultError(), OSError(errno.ENOSPC, ""), OSError(errno.EIO, "")],
    ids=repr,
)
def test_a_fault_of_the_host_stops_the_group(open_node: OpenNode, error: Exception) -> None:
    group = start(open_node(), raising(error))
    with fails(Code.APPLY_FAILED, "raise error"):
        group.propose(b"bad").result()


def test_a_closed_event_loop_is_a_fault_of_the_host(open_node: OpenNode) -> None:
    async def evaluate(batch: Batch) -> Evaluation:
        return draw(batch)

    async def program() -> libraft.Group:
        group = open_node().start_group(1, Tokens(evaluate), initial_members=ALONE)
        await group.wait_ready(TIMEOUT_S)
        await group.propose(b"draw", timeout=TIMEOUT_S)
        return group

    group = asyncio.run(program())
    with fails(Code.APPLY_FAILED, "event loop was closed"):
        group.propose(b"draw", timeout=TIMEOUT_S).result()


def test_a_wrong_answer_fails_its_request_and_says_why(open_node: OpenNode) -> None:
    wrong: Any = Evaluation
    answers = {
        b"NoneType instead of an Evaluation": None,
        b"bytes instead of a list": wrong(b"result"),
        b"that evaluate returned must be bytes-like": wrong(["text"]),
        b"the effect must be bytes-like": wrong([None], "text"),
        b"0 results": Evaluation([], b"effect"),
        b"2 results": Evaluation(iter(bytes, None)),
    }
    machine = Tokens(lambda batch: answers[batch.requests[0]])
    group = start(open_node(), machine)
    for message in answers:
        with fails(Code.EVALUATE_FAILED, message.decode()):
            group.propose(message).result()
    assert machine.count == 0


def test_a_time_from_the_constructor_wakes_a_machine_that_replaced_its_attributes(
    open_node: OpenNode,
) -> None:
    class Early(Counter):
        def __init__(self) -> None:
            self.wake_at(1)
            self.__dict__ = vars(Counter())

    machine = Early()
    assert wake_time_ms(machine) == 1
    with fails(Code.INVALID_ARGUMENT, "time_ms"):
        machine.wake_at(-1)
    group = start(open_node(), machine)
    wait_for(lambda: machine.count == 1)
    group.wake_at(1 << 50)
    assert wake_time_ms(machine) == 1 << 50


def test_a_new_machine_does_not_inherit_the_time_of_a_freed_one() -> None:
    for _ in range(100):
        machine = Counter()
        assert wake_time_ms(machine) is None
        machine.wake_at(1)


def test_a_unit_test_needs_no_node() -> None:
    machine = Tokens()
    effect = machine.evaluate(Batch([b"draw"])).effect
    made = entries(effect, time_ms=5, is_effect=True)
    machine.apply(made)
    assert (machine.tokens, made[0].time_ms) == (effect, 5)
