import libraft

with libraft.Store.open(
    cluster="hello", node_id=1, directory="hello-store", members={1: "127.0.0.1:0"}
) as store:
    with store.watch(prefix="flags/") as changes:
        store.put("flags/dark-mode", "on")
        print(next(changes).text)  # prints on

    with store.lock("cron") as lock:  # one holder in the whole cluster
        report = libraft.Operation.put("reports/today", "sent")
        print(store.txn([lock.guard], then=[report]).succeeded)  # prints True
