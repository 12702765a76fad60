"""One node of the bank: python server.py NODE_ID [ADDRESS_1 ADDRESS_2 ADDRESS_3]"""

import logging
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path

import libraft
from bank import Bank

logging.basicConfig()  # shows libraft's warnings
signal.signal(signal.SIGTERM, signal.default_int_handler)  # stop as on Ctrl-C

me = int(sys.argv[1])
addresses = sys.argv[2:] or ["127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"]
member = libraft.replicate(
    Bank(),
    cluster="bank",
    node_id=me,
    directory=f"bank-{me}",
    members=dict(enumerate(addresses, start=1)),
    cluster_key=Path("cluster.key").read_text().strip(),
)
with suppress(KeyboardInterrupt), member as bank:
    print(f"node {me} is running", flush=True)
    while True:  # your program goes here, and may call `bank`
        time.sleep(1)
