import libraft
import pytest
from jobs import Jobs, LeaseExpiredError
from libraft.testing import advance_clock


def test_a_job_returns_when_its_lease_has_expired(libraft_cluster):
    cluster = libraft_cluster(lambda node: node.start_group(1, libraft.ObjectStateMachine(Jobs())))
    jobs = libraft.proxy(Jobs, cluster[1])
    job_id = jobs.submit("resize")
    first = jobs.take()
    advance_clock(cluster[1], 30).result()
    second = jobs.take()
    with pytest.raises(LeaseExpiredError):
        jobs.finish(first)
    jobs.finish(second)
    assert jobs.next_mail() == (job_id, "resize is done")
