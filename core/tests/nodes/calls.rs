//! The ways to get the result of a call, and the events of a group.

use std::future::IntoFuture;
use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake, Waker};

use crate::support::{
    Behaviour, Folder, TIMEOUT, cluster, eventually, group_options, leader, members_of,
    node_options, same_texts, start, transfer,
};
use libraft::{Code, GroupEvent, Node, NodeOptions, Outcome};

/// A minimal executor. It polls again only after a wake-up, so a lost one fails the test.
fn block_on<F: IntoFuture>(future: F) -> F::Output {
    struct Signal(mpsc::Sender<()>);
    impl Wake for Signal {
        fn wake(self: Arc<Self>) {
            let _ = self.0.send(());
        }
    }
    let (sender, woken) = mpsc::channel();
    let waker = Waker::from(Arc::new(Signal(sender)));
    let mut future = std::pin::pin!(future.into_future());
    loop {
        match std::future::Future::poll(future.as_mut(), &mut Context::from_waker(&waker)) {
            Poll::Ready(output) => return output,
            Poll::Pending => woken.recv_timeout(TIMEOUT).expect("the task is woken"),
        }
    }
}

#[test]
fn a_call_is_made_when_it_is_consumed_and_is_not_cancelled_with_its_future() {
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    let group = &members[0].group;
    drop(group.propose("never made"));
    assert_eq!(group.propose("waited for").wait().unwrap().result, "waited for");
    assert_eq!(block_on(group.propose("awaited")).unwrap().result, "awaited");
    assert_eq!(block_on(group.propose("")).unwrap_err().code, Code::EmptyProposal);
    drop(group.propose("never polled").into_future());
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    let mut abandoned = Box::pin(group.propose("abandoned").into_future());
    let _ = std::future::Future::poll(abandoned.as_mut(), &mut context);
    drop(abandoned);
    let first = group.propose("first").submit().unwrap();
    let second = group.propose("second").submit().unwrap();
    assert!(second.wait().unwrap().index > first.wait().unwrap().index);
    assert_eq!(members[0].probe.texts(), ["waited for", "awaited", "abandoned", "first", "second"]);
    block_on(members[0].node.close()).unwrap();
}

#[test]
fn a_batch_takes_an_iterator_and_is_refused_as_a_whole() {
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    let group = &members[0].group;
    for refused in [&["a", ""][..], &[]] {
        assert_eq!(group.propose_batch(refused).wait().unwrap_err().code, Code::EmptyProposal);
    }
    let results = group.propose_batch((1..=3).map(|number| number.to_string())).wait().unwrap();
    let results: Vec<_> = results.into_iter().map(|done| done.unwrap().result).collect();
    assert_eq!(results, ["1", "2", "3"]);
    assert_eq!(members[0].probe.texts(), ["1", "2", "3"]);
}

#[test]
fn waiting_in_a_callback_is_rejected_and_the_call_is_not_made() {
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    let group = &members[0].group;
    let inner = members[0].group.clone();
    let (sender, receiver) = mpsc::channel();
    let wait = move |_| sender.send(inner.propose("inner").wait()).unwrap();
    group.propose("outer").on_complete(wait).unwrap();
    let error = receiver.recv_timeout(TIMEOUT).unwrap().unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::WouldDeadlock, Outcome::Rejected));
    group.propose("last").wait().unwrap();
    assert_eq!(members[0].probe.texts(), ["outer", "last"]);
}

#[test]
fn iterators_and_streams_each_get_every_event_and_end_with_the_group() {
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    let group = &members[0].group;
    let events = group.events().unwrap();
    let mut stream = group.events().unwrap().into_stream();
    let thread = std::thread::spawn(move || events.collect::<Vec<_>>());
    let task = std::thread::spawn(move || {
        std::iter::from_fn(|| block_on(stream.recv())).collect::<Vec<_>>()
    });
    group.propose("state").wait().unwrap();
    let taken = group.take_snapshot().wait().unwrap().index;
    group.stop().wait().unwrap();
    let is_taken = |event: &GroupEvent| match event {
        GroupEvent::SnapshotTaken { index, .. } => *index == taken,
        _ => false,
    };
    for reader in [thread, task] {
        assert!(reader.join().unwrap().iter().any(is_taken));
    }
    assert_eq!(group.events().unwrap().next(), None);
}

#[test]
fn followers_apply_the_last_write_without_a_heartbeat() {
    let folder = Folder::new();
    let open = |node_id, heartbeat_ticks| {
        let options = node_options(&folder, node_id);
        Node::open(NodeOptions { heartbeat_ticks, election_ticks: 20_000, ..options }).unwrap()
    };
    let nodes = [1, 2, 3].map(|node_id| open(node_id, 1));
    let group = group_options(&members_of(&nodes));
    let mut members = nodes.map(|node| start(node, group.clone(), Behaviour::default()));
    for member in &members {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
    }
    transfer(&members[leader(&members)].group, 2).unwrap();
    members[0].node.close().wait().unwrap();
    // From now on, the heartbeats of node 1 are further apart than a test waits.
    members[0] = start(open(1, 10_000), group, Behaviour::default());
    // Only a heartbeat or an election would repeat a message that finds no connection.
    eventually("all nodes are connected", || {
        members.iter().all(|it| it.node.status().unwrap().connected_peers == 2).then_some(())
    });
    eventually("node 1 takes over", || transfer(&members[1].group, 1).ok());
    let leader = &members[0];
    for text in ["first", "second", "last"] {
        let index = leader.group.propose(text).wait().unwrap().index;
        assert!(leader.group.status().unwrap().applied_index >= index);
    }
    for member in members.iter() {
        same_texts(&member.probe, &leader.probe);
    }
}
