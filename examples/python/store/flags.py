import time

import libraft


def follow(store, prefix):
    """Yields the keys that start with `prefix`, as a dictionary: now, and after each change."""
    while True:
        try:
            page = store.range(prefix=prefix)
            values = {item.key_text: item.text for item in page.items}
            yield dict(values)
            for event in store.watch(prefix=prefix, after=page.revision):
                if event.kind == "put":
                    values[event.key_text] = event.text
                else:
                    del values[event.key_text]
                yield dict(values)
        except libraft.Error as error:  # no quorum, or too far behind: read again
            if not error.retriable and error.code != libraft.Code.COMPACTED:
                raise
            time.sleep(0.1)
