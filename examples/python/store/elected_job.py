import time

import libraft
from libraft.store import Operation


def run_elected(store, name, period, job):
    """Calls job(token) at most once in each `period` of seconds, in one process of the cluster."""
    while True:
        try:
            with store.lock(f"locks/{name}") as lock:
                while lock.valid_for:
                    slot, last = int(time.time() // period), store.get(f"runs/{name}")
                    if last is None or int(last.text) < slot:
                        # Fails if the lock has a new holder, even if this process does not know.
                        if not store.txn([lock.guard], [Operation.put(f"runs/{name}", str(slot))]):
                            break
                        job(lock.token)
                    time.sleep(period - time.time() % period)
        except libraft.ClosedError:
            return
        except (libraft.UnavailableError, libraft.OutcomeUnknownError):
            time.sleep(1)
