"""The state machine of a replicated object, without a node."""

import json

import libraft
from libraft._libraft import NativeReader, NativeWriter
from libraft.testing import entries


def saved(machine):
    chunks = []
    writer = libraft.SnapshotWriter(NativeWriter(chunks.append))
    machine.save_snapshot(machine.prepare_snapshot(), writer)
    return b"".join(chunks)


def restore(machine, snapshot):
    machine.restore_snapshot(libraft.SnapshotReader(NativeReader(snapshot)))


class Alone:
    """A leader that commits each effect at once."""

    def __init__(self, instance):
        self.machine = libraft.ObjectStateMachine(instance)
        self.effects = []
        self.term = 1
        self.time_ms = 1_000

    @staticmethod
    def encode(method, *args):
        return json.dumps({"method": method, "args": args, "time_ms": 5, "seed": 6}).encode()

    def step(self, *requests):
        batch = libraft.Batch(list(requests), self.time_ms, len(self.effects) + 2, self.term)
        evaluation = self.machine.evaluate(batch)
        self.follow([evaluation.effect] if evaluation.effect else [])
        return list(evaluation.results)

    def follow(self, effects):
        self.machine.apply(entries(*effects, first_index=len(self.effects) + 2, is_effect=True))
        self.effects += effects

    def call(self, method, *args):
        """The fields of the result, or the text of the refusal."""
        while not (results := self.step(self.encode(method, *args))):
            pass
        [result] = results
        return result.message if isinstance(result, libraft.Refusal) else json.loads(result)

    def query(self, method, *args):
        return json.loads(self.machine.query(self.encode(method, *args)))

    def restarted(self, instance):
        """The leader of the next term, from a snapshot."""
        other = Alone(instance)
        other.effects, other.term, other.time_ms = list(self.effects), self.term + 1, self.time_ms
        restore(other.machine, saved(self.machine))
        return other
