import time

import libraft
from libraft.store import Operation


def run_elected(store, name, period, job):
    """Calls job(token) at most once in each `period` of seconds, in one process of the cluster."""
    while True:
        time.sleep(period - time.time() % period)
        try:
            with store.lock(f"locks/{name}", timeout=0) as lock:
                slot, last = int(time.time() // period), store.get(f"runs/{name}")
                is_due = last is None or int(last.text) < slot
                # Fails if the lock has a new holder, even if this process does not know.
                if is_due and store.txn([lock.guard], [Operation.put(f"runs/{name}", str(slot))]):
                    job(lock.token)
        except libraft.ClosedError:
            return
        except (libraft.UnavailableError, libraft.OutcomeUnknownError):
            pass  # another process has the lock, or there is no quorum
