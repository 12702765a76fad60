import libraft

with libraft.Store.open(
    cluster="hello", node_id=1, directory="hello-store", members={1: "127.0.0.1:0"}
) as store:
    print("the counter is", store.increment("runs"))
