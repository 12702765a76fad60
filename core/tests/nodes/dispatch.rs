//! Which thread passes a request to a state machine, and how often a watched query runs.

use std::collections::BTreeSet;
use std::sync::mpsc;
use std::thread::{self, Thread};

use libraft::machine::{MachineKind, Opened, Request, RequestHandler};
use libraft::{Bytes, Client, Code, Group, Machine, Node, QueryWatch};

use crate::clients::{alone, serving};
use crate::support::*;

/// Passes entries and queries to the test, each with the thread that has brought it.
struct Forwarder(mpsc::Sender<(Request, Thread)>);

impl RequestHandler for Forwarder {
    fn kind(&self) -> MachineKind {
        MachineKind::InMemory
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(reply) => reply.send(Ok(Opened::default())),
            request => drop(self.0.send((request, thread::current()))),
        }
    }
}

struct Forwarded {
    _node: Node,
    group: Group,
    requests: mpsc::Receiver<(Request, Thread)>,
}

impl Forwarded {
    fn start(folder: &Folder, prepare: impl FnOnce(Machine) -> Machine) -> Forwarded {
        let node = serving(folder, 1);
        let (sender, requests) = mpsc::channel();
        let machine = prepare(Machine::deferred(Forwarder(sender)));
        let group = node.start_group(alone(&node, 1), machine).unwrap();
        group.wait_ready(TIMEOUT).wait().unwrap();
        Forwarded { _node: node, group, requests }
    }

    /// Answers the next request with `result`. Returns the thread that has brought it.
    fn answer(&self, result: &'static str) -> Thread {
        let (request, thread) = self.requests.recv_timeout(TIMEOUT).unwrap();
        match request {
            Request::Query(_, reply) => reply.send(Ok(result.into())),
            Request::Apply(apply) => {
                apply.reply.send(Ok(vec![Ok(Bytes::new()); apply.entries.len()]))
            }
            other => panic!("{other:?}"),
        }
        thread
    }

    /// Returns when the earlier queries are in the queue of the state machine.
    fn await_queued(&self) {
        self.group.read_index().timeout(TIMEOUT).wait().unwrap();
    }
}

#[test]
fn a_relayed_query_is_passed_on_by_the_answer_before_it_and_never_earlier() {
    let folder = Folder::new();
    let member = Forwarded::start(&folder, Machine::relayed);
    let query = || member.group.query("").timeout(TIMEOUT).submit().unwrap();
    let queries = [query(), query(), query(), query()];
    member.await_queued();
    let (first, _) = member.requests.recv_timeout(TIMEOUT).unwrap();
    assert!(member.requests.try_recv().is_err(), "requests do not overlap");
    drop(first);
    for _ in 0..2 {
        assert_eq!(member.answer("a").id(), thread::current().id());
    }
    member.group.stop().timeout(TIMEOUT).wait().unwrap();
    let outcomes = queries.map(|query| query.wait().map(drop).map_err(|error| error.code));
    assert_eq!(outcomes, [Err(Code::QueryFailed), Ok(()), Ok(()), Err(Code::Stopped)]);
}

#[test]
fn only_the_entries_that_are_brief_are_applied_on_the_event_loop() {
    let folder = Folder::new();
    let member = Forwarded::start(&folder, |machine| {
        machine.quick_if(|entries| entries.iter().all(|entry| entry.data == "brief"))
    });
    let is_applied_by_pool = |data: &str| {
        let proposal = member.group.propose(data).timeout(TIMEOUT).submit().unwrap();
        let thread = member.answer("");
        proposal.wait().unwrap();
        thread.name() == Some("libraft-apply")
    };
    // While the state machine is busy, every entry waits for the pool.
    eventually("a brief entry", || (!is_applied_by_pool("brief")).then_some(()));
    assert!((0..10).all(|_| is_applied_by_pool("long")));
}

#[test]
fn the_watches_of_a_group_or_a_client_run_an_equal_query_once() {
    let folder = Folder::new();
    let member = Forwarded::start(&folder, |machine| machine);
    let client = Client::attach(folder.node(1)).unwrap();
    let of_group = || member.group.watch("q");
    let of_client = || client.watch(1, "q");
    for (open, results) in
        [(&of_group as &dyn Fn() -> QueryWatch, ["a", "b"]), (&of_client, ["c", "d"])]
    {
        let mut watches = Vec::from_iter((0..20).map(|_| open()));
        let begin =
            |watch: &mut QueryWatch| assert!(watch.next_timeout(Default::default()).is_none());
        // An entry of the library may come between their first answers.
        let mut indexes = BTreeSet::new();
        for watch in &mut watches {
            begin(watch);
            member.answer(results[0]);
            indexes.insert(watch.next_timeout(TIMEOUT).unwrap().unwrap().index);
            begin(watch);
        }
        // It has begun the wait that all share.
        watches.remove(0);
        let proposal = member.group.propose("a").timeout(TIMEOUT).submit().unwrap();
        member.answer("");
        proposal.wait().unwrap();
        let mut queries = 0;
        for watch in &mut watches {
            let answer = eventually("the next answer", || {
                if let Ok((Request::Query(_, reply), _)) = member.requests.try_recv() {
                    queries += 1;
                    reply.send(Ok(results[1].into()));
                }
                watch.next_timeout(Default::default())
            });
            assert_eq!(answer.unwrap().result, results[1]);
        }
        assert!(queries <= indexes.len() && indexes.len() < 5, "{queries} for {indexes:?}");
    }
}

#[test]
fn a_watch_takes_no_answer_from_a_query_that_has_begun_before_it_asked() {
    let folder = Folder::new();
    let member = Forwarded::start(&folder, |machine| machine);
    let mut watches = [(); 3].map(|()| member.group.watch("q"));
    for watch in &mut watches {
        assert!(watch.next_timeout(Default::default()).is_none());
    }
    member.answer("old");
    member.answer("new");
    let results = watches.map(|mut watch| watch.next_timeout(TIMEOUT).unwrap().unwrap().result);
    assert_eq!(results, ["old", "new", "new"]);
    assert!(member.requests.try_recv().is_err());
}
