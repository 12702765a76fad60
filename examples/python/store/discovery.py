import time

import libraft


def announce(store, service, address):
    """Keeps `address` registered for as long as this process runs and reaches the cluster."""
    while True:
        try:
            with store.lease(ttl=10) as lease:
                # Several processes may announce one address, so each has a key of its own.
                store.put(f"services/{service}/{lease.id}", address, lease=lease)
                lease.lost.result()
        except libraft.ClosedError:
            return
        except libraft.Error as error:
            is_unknown = isinstance(error, libraft.OutcomeUnknownError)
            if not (error.retriable or is_unknown or error.code == libraft.Code.LEASE_LOST):
                raise
            time.sleep(1)


def addresses(store, service):
    return sorted({item.text for item in store.range(prefix=f"services/{service}/").items})
