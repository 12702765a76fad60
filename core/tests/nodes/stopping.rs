//! Tests of stopping groups and closing nodes, from several threads and callbacks at once.

use std::sync::{Arc, Mutex, mpsc};
use std::time::Instant;

use crate::support::{
    Behaviour, Folder, TIMEOUT, callback, change, cluster, cluster_to_grow, eventually,
    group_options, members_of, node_options, propose, recorder, reopen, same_texts,
};
use libraft::{Change, Code, GroupOptions, Node};

/// A state machine that blocks in `apply`. The receiver signals that it has entered, and the
/// sender releases it.
fn held_up() -> (Behaviour, mpsc::Receiver<()>, mpsc::Sender<()>) {
    let (entered, has_entered) = mpsc::channel();
    let (release, released) = mpsc::channel::<()>();
    let before_apply = Box::new(move || {
        let _ = entered.send(());
        let _ = released.recv();
        Ok(())
    });
    (Behaviour { before_apply: Some(before_apply), ..Behaviour::default() }, has_entered, release)
}

#[test]
fn every_stop_of_a_group_ends_when_its_machine_is_gone_and_not_before() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let (behaviour, entered, release) = held_up();
    let (machine, probe) = recorder(behaviour);
    let group = node.start_group(group_options(&members), machine).unwrap();
    group.propose(b"x").on_complete(callback().0).unwrap();
    entered.recv_timeout(TIMEOUT).unwrap();
    let (sender, receiver) = mpsc::channel();
    for _ in 0..3 {
        let sender = sender.clone();
        group.stop().on_complete(move |result| sender.send(result).unwrap()).unwrap();
    }
    // The event loop handles calls in order, so it has seen all three stops once this
    // later call completes.
    let (machine, _other) = recorder(Behaviour::default());
    let options = GroupOptions { group_id: 2, ..group_options(&members) };
    node.start_group(options, machine).unwrap().wait_ready(TIMEOUT).wait().unwrap();
    assert!(receiver.try_recv().is_err(), "a stop ended while the machine was in use");
    let (machine, _again) = recorder(Behaviour::default());
    let restarted = node.start_group(group_options(&members), machine);
    assert_eq!(restarted.err().unwrap().code, Code::GroupExists);
    let closing = std::thread::spawn({
        let node = node.clone();
        move || node.close().wait()
    });
    release.send(()).unwrap();
    for _ in 0..3 {
        receiver.recv_timeout(TIMEOUT).unwrap().unwrap();
        assert!(probe.is_dropped());
    }
    closing.join().unwrap().unwrap();
    group.stop().wait().unwrap();
}

#[test]
fn a_stop_has_ended_after_the_completions_of_what_it_ended() {
    let folder = Folder::new();
    for _ in 0..10 {
        let node = Node::open(node_options(&folder, 1)).unwrap();
        let members = members_of(std::slice::from_ref(&node));
        let (machine, _probe) = recorder(Behaviour::default());
        let group = node.start_group(group_options(&members), machine).unwrap();
        let order = Arc::new(Mutex::new(Vec::new()));
        for _ in 0..20 {
            let order = order.clone();
            group.propose(b"x").on_complete(move |_| order.lock().unwrap().push("call")).unwrap();
        }
        group.stop().wait().unwrap();
        order.lock().unwrap().push("stop");
        node.close().wait().unwrap();
        let order = order.lock().unwrap();
        assert_eq!((order.len(), order[20]), (21, "stop"));
    }
}

#[test]
fn many_threads_close_while_others_start_stop_and_propose() {
    let folder = Folder::new();
    for _ in 0..5 {
        let node = Node::open(node_options(&folder, 1)).unwrap();
        let members = members_of(std::slice::from_ref(&node));
        let (accepted, answers) = mpsc::channel();
        std::thread::scope(|scope| {
            for thread in 0..4u64 {
                let node = node.clone();
                let members = &members;
                let accepted = accepted.clone();
                scope.spawn(move || {
                    for round in 0..50 {
                        let group_id = 1 + thread * 100 + round;
                        let (machine, _probe) = recorder(Behaviour::default());
                        let options = GroupOptions { group_id, ..group_options(members) };
                        let Ok(group) = node.start_group(options, machine) else { return };
                        let (callback, receiver) = callback();
                        if group.propose(b"x").on_complete(callback).is_ok() {
                            accepted.send(receiver).unwrap();
                        }
                        match round % 3 {
                            0 => group.stop().wait().unwrap(),
                            1 => group.stop().on_complete(drop).unwrap(),
                            _ => {}
                        }
                        if round == 10 + thread {
                            node.close().wait().unwrap();
                        }
                    }
                });
            }
        });
        drop(accepted);
        let mut calls = 0;
        for answer in answers {
            // A call may fail, but it must complete.
            let _ = answer.recv_timeout(TIMEOUT).expect("every accepted call completes");
            assert!(answer.recv().is_err(), "a call completed twice");
            calls += 1;
        }
        assert!(calls > 0);
        node.close().wait().unwrap();
    }
}

#[test]
fn the_last_handle_may_go_inside_a_callback_and_the_directory_is_free_afterwards() {
    let folder = Folder::new();
    let mut members = cluster(&folder, 1, |_| Behaviour::default());
    let member = members.remove(0);
    let (closed, has_closed) = mpsc::channel();
    member.node.close().on_complete(move |result| closed.send(result).unwrap()).unwrap();
    drop(member);
    has_closed.recv_timeout(TIMEOUT).unwrap().unwrap();

    let node = Node::open(node_options(&folder, 1)).unwrap();
    let (machine, probe) = recorder(Behaviour::default());
    let options = GroupOptions { group_id: 1, ..GroupOptions::default() };
    let group = node.start_group(options, machine).unwrap();
    let inside = (node.clone(), group.clone());
    group.propose(b"x").on_complete(move |_| drop(inside)).unwrap();
    drop((node, group));
    // The callback held the last handles: the node closes after it and drops the state machine.
    crate::support::eventually("the machine to go", || probe.is_dropped().then_some(()));
    let node = crate::support::eventually("the directory to be free", || {
        Node::open(node_options(&folder, 1)).ok()
    });
    let (machine, _probe) = recorder(Behaviour::default());
    let options = GroupOptions { group_id: 1, ..GroupOptions::default() };
    let group = node.start_group(options, machine).unwrap();
    propose(&group, "y").unwrap();
    node.close().wait().unwrap();
}

#[test]
fn a_listener_is_dropped_on_the_completion_thread_and_a_panic_there_ends_there() {
    struct Last(mpsc::Sender<Option<String>>);
    impl Drop for Last {
        fn drop(&mut self) {
            let name = std::thread::current().name().map(str::to_string);
            self.0.send(name).unwrap();
            panic!("on purpose");
        }
    }
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    let (sender, receiver) = mpsc::channel();
    let last = Last(sender);
    let listener = move |_| {
        let _ = &last;
    };
    members[0].group.set_listener(Some(Box::new(listener))).unwrap();
    members[0].group.stop().wait().unwrap();
    let name = receiver.recv_timeout(TIMEOUT).unwrap();
    assert_eq!(name.as_deref(), Some("libraft-notify"));
    members[0].node.close().wait().unwrap();
}

#[test]
fn a_group_that_could_not_start_blocks_none_of_its_callers() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    node.close().wait().unwrap();
    // One thread starts groups on the closed node, and another one stops those that it finds
    // in the meantime.
    let (sender, found) = mpsc::channel();
    let stopping = std::thread::spawn({
        let node = node.clone();
        move || {
            let mut stopped = 0;
            while stopped < 20 {
                if let Some(group) = node.group(1) {
                    group.stop().wait().unwrap();
                    stopped += 1;
                    sender.send(()).unwrap();
                }
            }
        }
    });
    let deadline = Instant::now() + TIMEOUT;
    for _ in 0..20 {
        while found.try_recv().is_err() {
            assert!(Instant::now() < deadline, "a stop does not end");
            let (machine, _probe) = recorder(Behaviour::default());
            let refused = node.start_group(group_options(&members), machine);
            assert_eq!(refused.err().unwrap().code, Code::Closed);
        }
    }
    stopping.join().unwrap();
}

#[test]
fn a_learner_applies_the_last_write_of_a_leader_that_stops_at_once() {
    for closes_node in [false, true] {
        let folder = Folder::new();
        let leader = cluster_to_grow(&folder, Behaviour::default(), |options| options).remove(0);
        let learner = reopen(&folder, 2, group_options(&[]), Behaviour::default());
        change(&leader.group, vec![Change::add_learner(2, folder.address(2))]).unwrap();
        propose(&leader.group, "first").unwrap();
        same_texts(&learner.probe, &leader.probe);
        // After a snapshot, a leader sends one append at a time until the member has answered one.
        let appended = propose(&leader.group, "second").unwrap().index;
        eventually("the learner's answer", || {
            let members = leader.group.members().unwrap();
            members.iter().all(|member| member.match_index >= appended).then_some(())
        });
        let node = leader.node.clone();
        let group = leader.group.clone();
        let stop = move |_| {
            let stopping = if closes_node { node.close() } else { group.stop() };
            stopping.on_complete(drop).unwrap();
        };
        leader.group.propose("last").on_complete_quick(stop).unwrap();
        let has_all = || (learner.probe.texts() == ["first", "second", "last"]).then_some(());
        eventually(
            if closes_node { "applying after close" } else { "applying after stop" },
            has_all,
        );
    }
}
