use libraft::{GroupOptions, NodeOptions, Store};

fn main() -> libraft::Result<()> {
    let group = GroupOptions::new(1).with_initial_members([(1, "127.0.0.1:0")]);
    let store = Store::open(NodeOptions::new("hello", 1, "hello-store"), group)?;
    println!("the counter is {}", store.increment("runs", 1).wait()?);
    store.close().wait()
}
