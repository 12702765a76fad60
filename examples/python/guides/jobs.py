"""A job queue with leases, retries and an outbox."""

import uuid
from collections import deque
from dataclasses import dataclass

import libraft

LEASE_S, ATTEMPTS_MAX = 30, 3


@dataclass
class Job:
    id: uuid.UUID
    text: str
    attempt: int = 0


class LeaseExpiredError(Exception):
    pass


class Jobs:
    def __init__(self) -> None:
        self.ready: deque[Job] = deque()
        self.leased: dict[tuple[uuid.UUID, int], Job] = {}
        self.outbox: dict[uuid.UUID, str] = {}

    @libraft.command
    def submit(self, text: str) -> uuid.UUID:
        self.ready.append(job := Job(uuid.uuid4(), text))
        return job.id

    @libraft.command
    def take(self) -> Job:
        if not self.ready:
            raise libraft.NotYet
        job = self.ready.popleft()
        job.attempt += 1
        self.leased[job.id, job.attempt] = job
        libraft.context().call_later(LEASE_S, self.retry, job)
        return job

    @libraft.command
    def retry(self, job: Job) -> None:
        if self.leased.pop((job.id, job.attempt), None):
            if job.attempt < ATTEMPTS_MAX:
                self.ready.append(job)
            else:
                self.outbox[job.id] = f"{job.text} has failed"

    @libraft.command
    def finish(self, job: Job) -> None:
        if not self.leased.pop((job.id, job.attempt), None):
            raise LeaseExpiredError(job.text)
        self.outbox[job.id] = f"{job.text} is done"

    @libraft.command
    def next_mail(self) -> tuple[uuid.UUID, str]:
        if not self.outbox:
            raise libraft.NotYet
        return next(iter(self.outbox.items()))

    @libraft.command
    def mark_sent(self, id: uuid.UUID) -> None:
        self.outbox.pop(id, None)
