//! Tests of the stack that callbacks have. One that overflows ends the test program.

use std::hint::black_box;
use std::sync::{Arc, Mutex, mpsc};

use crate::support::{
    Behaviour, Folder, Hook, TIMEOUT, group_options, members_of, node_options, propose, start,
    take_snapshot,
};
use libraft::machine::MachineKind;
use libraft::{Client, Node, NodeOptions};

/// Recurses until it has used `bytes` of stack.
fn use_stack(bytes: usize) {
    fn descend(top: usize, bytes: usize) {
        let frame = black_box([0_u8; 4096]);
        if top.abs_diff(frame.as_ptr().addr()) < bytes {
            descend(top, bytes);
        }
        black_box(&frame);
    }
    descend((&raw const bytes).addr(), bytes);
}

/// Goes that deep on the threads that apply, save, restore, complete calls and run the event loop.
fn use_stack_in_callbacks(options: &NodeOptions, bytes: usize) {
    let hook = || -> Hook {
        Box::new(move || {
            use_stack(bytes);
            Ok(())
        })
    };
    for (restores, quick) in [(0, false), (1, true)] {
        let behaviour = Behaviour {
            kind: MachineKind::Concurrent,
            quick,
            before_apply: Some(hook()),
            before_save: Some(Arc::new(Mutex::new(hook()))),
            before_restore: Some(hook()),
            ..Behaviour::default()
        };
        let node = Node::open(options.clone()).unwrap();
        let members = members_of(std::slice::from_ref(&node));
        let member = start(node, group_options(&members), behaviour);
        member.group.wait_ready(TIMEOUT).wait().unwrap();
        assert_eq!(member.probe.restores(), restores);
        let (sender, returned) = mpsc::channel();
        let of_listener = sender.clone();
        let listener = move |_| {
            use_stack(bytes);
            let _ = of_listener.send("an event");
        };
        member.group.set_listener(Some(Box::new(listener))).unwrap();
        let completion = move |_| {
            use_stack(bytes);
            sender.send("the completion").unwrap();
        };
        member.group.propose(b"deep").on_complete(completion).unwrap();
        while returned.recv_timeout(TIMEOUT).unwrap() != "the completion" {}
        propose(&member.group, "deep").unwrap();
        take_snapshot(&member.group).unwrap();
        assert_eq!(returned.recv_timeout(TIMEOUT), Ok("an event"));
        member.node.close().wait().unwrap();
    }
}

#[test]
fn callbacks_have_the_stack_of_an_ordinary_thread() {
    use_stack_in_callbacks(&node_options(&Folder::new(), 1), 8 << 20);
}

#[test]
fn callbacks_have_more_stack_if_the_node_asks_for_it() {
    let folder = Folder::new();
    let options = NodeOptions { callback_stack_bytes: 40 << 20, ..node_options(&folder, 1) };
    use_stack_in_callbacks(&options, 40 << 20);
}

#[test]
fn the_completions_of_a_client_have_the_stack_of_an_ordinary_thread() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let member = start(node, group_options(&members), Behaviour::default());
    let client = Client::attach(folder.node(1)).unwrap();
    let (sender, returned) = mpsc::channel();
    let completion = move |_| {
        use_stack(8 << 20);
        sender.send(()).unwrap();
    };
    client.propose(1, b"deep").on_complete(completion).unwrap();
    returned.recv_timeout(TIMEOUT).unwrap();
    member.node.close().wait().unwrap();
}
