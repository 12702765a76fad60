import time

import libraft


def follow(store, prefix):
    """Yields the keys that start with `prefix`, as a dictionary: now, and after each change."""
    while True:
        try:
            page = store.range(prefix=prefix)
            values, revision = {item.key: item.value for item in page.items}, page.revision
            yield dict(values)
            while True:
                changes = store.changes(prefix=prefix, after=revision)  # whole transactions
                revision = changes.revision
                for event in changes.events:
                    if event.kind == "put":
                        values[event.key] = event.value
                    else:
                        values.pop(event.key, None)
                if changes.events:
                    yield dict(values)
        except libraft.ClosedError:
            return
        except libraft.Error as error:  # no quorum, or too far behind: read again
            if not error.retriable and error.code != libraft.Code.COMPACTED:
                raise
            time.sleep(0.1)
