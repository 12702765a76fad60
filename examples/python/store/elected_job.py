import logging
import time

import libraft
from libraft.store import Operation


def run_elected(store, name, period, job):
    """Calls job(token) at most once in each `period` of seconds, in one process of the cluster."""
    while True:
        time.sleep(period - time.time() % period)
        try:
            lock = store.try_lock(f"locks/{name}")
            if lock is None:
                continue  # another process has it
            with lock:
                start, last = time.time() // period * period, store.get(f"runs/{name}")
                is_due = last is None or float(last.text) < start
                # Fails if the lock has a new holder, even if this process does not know.
                if is_due and store.txn([lock.guard], [Operation.put(f"runs/{name}", str(start))]):
                    job(lock.token)
        except libraft.ClosedError:
            return
        except Exception:  # of the job, or there is no quorum
            logging.exception("the job %s has failed or was skipped in this period", name)
