//! The node's clock and timers, and the program's handlers for metrics.

use std::sync::mpsc;
use std::time::Duration;

use libraft::internals::Scheduler;
use libraft::{Code, Metric, Node, Outcome, Result};

use crate::support::{Folder, node_options};

pub fn open(folder: &Folder) -> (Node, Scheduler) {
    let node = Node::open(node_options(folder, 1)).unwrap();
    let scheduler = node.scheduler().unwrap();
    (node, scheduler)
}

#[test]
fn timers_fire_and_never_early() {
    let folder = Folder::new();
    let (_node, scheduler) = open(&folder);
    let (sender, fired) = mpsc::channel();
    let start = scheduler.now();
    for length in [30, 20, 10].map(Duration::from_millis) {
        let clock = scheduler.clone();
        let sender = sender.clone();
        let task = async move { clock.sleep(length).await.map(|()| clock.now() - start) };
        let report = move |slept: Result<_>| sender.send((length, slept.unwrap())).unwrap();
        scheduler.spawn(task).on_complete(report).unwrap();
    }
    assert!(fired.iter().take(3).all(|(length, slept)| slept >= length));
}

#[test]
fn closing_the_node_ends_its_timers() {
    let folder = Folder::new();
    let (node, scheduler) = open(&folder);
    let sleeping = scheduler.spawn(scheduler.sleep(Duration::MAX)).submit().unwrap();
    node.close().wait().unwrap();
    assert_eq!(sleeping.wait().unwrap_err().code, Code::Closed);
}

#[test]
fn a_task_that_panics_fails_only_its_own_call() {
    let folder = Folder::new();
    let (_node, scheduler) = open(&folder);
    let nap = scheduler.sleep(Duration::ZERO);
    let panicking = scheduler.spawn::<()>(async move { nap.await.map(|()| panic!("on purpose")) });
    assert_eq!(panicking.wait().unwrap_err().code, Code::Panicked);
    scheduler.spawn(scheduler.sleep(Duration::ZERO)).wait().unwrap();
}

#[test]
fn the_metrics_have_the_programs_values_while_its_handler_is_registered() {
    let folder = Folder::new();
    let (node, _) = open(&folder);
    let jobs = |queue| move || vec![Metric::gauge("jobs", "Jobs.", 3.0).with_label("queue", queue)];
    let registrations = ["a", "b\""].map(|queue| node.add_metrics_handler(jobs(queue)).unwrap());
    let lines = "# TYPE jobs gauge\njobs{cluster=\"tests\",queue=\"a\"} 3\n\
                 jobs{cluster=\"tests\",queue=\"b\\\"\"} 3\n";
    assert!(node.metrics().unwrap().contains(lines), "{}", node.metrics().unwrap());
    drop(registrations);
    assert!(!node.metrics().unwrap().contains("jobs"));
}

#[test]
fn a_call_is_completed_from_any_thread_and_fails_if_its_completer_is_dropped() {
    let folder = Folder::new();
    let (_node, scheduler) = open(&folder);
    let call = scheduler.call(|completer| drop(std::thread::spawn(|| completer.complete(Ok(7)))));
    assert_eq!(call.wait().unwrap(), 7);
    let dropped = scheduler.call::<()>(drop).wait().unwrap_err();
    assert_eq!((dropped.code, dropped.outcome), (Code::Closed, Outcome::Unknown));
}

#[test]
fn a_close_waits_for_the_call_that_a_callback_makes_meanwhile() {
    let scheduler = Scheduler::new().unwrap();
    let (sender, order) = mpsc::channel();
    let (release, released) = mpsc::channel::<()>();
    let calling = scheduler.clone();
    let second = sender.clone();
    let first = move |_| {
        released.recv().unwrap_err();
        let again = calling.spawn(async { Ok(()) });
        again.on_complete(move |_| second.send("call").unwrap()).unwrap();
    };
    scheduler.spawn(async { Ok(()) }).on_complete(first).unwrap();
    let closing = scheduler.close_after(async { Ok(()) });
    closing.on_complete(move |_| sender.send("close").unwrap()).unwrap();
    drop(release);
    assert!(order.iter().eq(["call", "close"]));
}
