//! The control socket: the program's handlers, and clients that misbehave.

use std::collections::HashSet;
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use libraft::internals::control::{ControlAnswer, ControlRequest, ControlSession};
use libraft::internals::os::local;
use libraft::internals::stream::Stream;
use libraft::internals::{ControlClient, Scheduler};
use libraft::{Bytes, Code, Error, GroupOptions, Outcome, Pending};

use crate::schedulers::open;
use crate::support::{Behaviour, Folder, TIMEOUT, group_options, members_of, start};

fn connect(folder: &Folder) -> Box<dyn Stream> {
    local::connect(&folder.node(1), "control", TIMEOUT).unwrap()
}

/// Sends a message in one frame, as `docs/internals/formats.md` describes it.
fn send(stream: &mut dyn Stream, message: &[u8]) {
    let header = [&7u64.to_le_bytes()[..], &(message.len() as u32).to_le_bytes(), &[1]].concat();
    stream.write(&[&header[..], message].concat(), TIMEOUT).unwrap();
}

/// A `ControlRequest::Call` of one byte, to the handler `h`.
fn call(byte: u8) -> [u8; 5] {
    [2, 1, b'h', 1, byte]
}

#[test]
fn a_control_handler_answers_out_of_order_and_with_its_errors() {
    let folder = Folder::new();
    let (node, scheduler) = open(&folder);
    let tasks = scheduler.clone();
    let handler = move |request: Bytes| {
        let never = tasks.sleep(Duration::MAX);
        tasks.spawn(async move {
            match &request[..] {
                b"hang" => never.await.map(|()| request),
                b"fail" => Err(Error::rejected(Code::NoSpace, "no room")),
                _ => Ok(request),
            }
        })
    };
    let _registration =
        node.add_client_handler("echo", move |request, _| Ok(handler(request))).unwrap();
    let own = Scheduler::new().unwrap();
    let connect = |name| ControlClient::connect(&own, &folder.node(1), name, TIMEOUT);
    assert_eq!(connect("other").unwrap_err().code, Code::NotFound);

    let client = connect("echo").unwrap();
    let hanging = client.call(b"hang").submit().unwrap();
    let large = vec![7; 3 << 20];
    assert_eq!(client.call(&large).wait().unwrap(), large);
    let error = client.call(b"fail").wait().unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::NoSpace, Outcome::Rejected));
    assert_eq!(error.message, "no room");

    node.close().wait().unwrap();
    client.closed().wait().unwrap();
    hanging.wait().unwrap_err();
    assert_eq!(client.call(b"late").wait().unwrap_err().outcome, Outcome::Rejected);
    assert_eq!(connect("echo").unwrap_err().code, Code::Unreachable);
    own.close_after(async { Ok(()) }).wait().unwrap();
}

/// Reports its request when it is dropped.
struct Running(Bytes, mpsc::Sender<Bytes>);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.1.send(self.0.clone());
    }
}

#[test]
fn the_call_of_a_handler_ends_when_its_client_cancels_it_or_disconnects() {
    let folder = Folder::new();
    let (node, tasks) = open(&folder);
    let (sender, ended) = mpsc::channel();
    let handler = move |request: Bytes| {
        let tasks = tasks.clone();
        let running = Running(request, sender.clone());
        let work = async move {
            if running.0 != "quick" {
                std::future::pending::<()>().await;
            }
            Ok(running).map(|running| running.0.clone())
        };
        Pending::with_limits(move |limits| tasks.spawn(limits.unless_ended(work)))
    };
    let _registration =
        node.add_client_handler("wait", move |request, _| Ok(handler(request))).unwrap();
    let own = Scheduler::new().unwrap();
    let client = ControlClient::connect(&own, &folder.node(1), "wait", TIMEOUT).unwrap();
    let (call, canceller) = client.call(b"cancelled").cancellable();
    let calls = [call.submit().unwrap(), client.call(b"left").submit().unwrap()];
    // Requests begin in order.
    client.call(b"quick").wait().unwrap();
    assert_eq!(ended.recv_timeout(TIMEOUT).unwrap(), "quick");
    canceller.cancel();
    assert_eq!(ended.recv_timeout(TIMEOUT).unwrap(), "cancelled");
    drop(client);
    assert_eq!(ended.recv_timeout(TIMEOUT).unwrap(), "left");
    assert_eq!(
        calls.map(|call| call.wait().unwrap_err().code),
        [Code::Cancelled, Code::Unreachable]
    );
    own.close_after(async { Ok(()) }).wait().unwrap();
}

#[test]
fn a_request_whose_client_has_gone_before_it_was_read_has_no_effect() {
    let folder = Folder::new();
    let (node, tasks) = open(&folder);
    let (begin, begun) = mpsc::channel();
    let (resume, resumed) = mpsc::channel::<()>();
    let resumed = Mutex::new(resumed);
    // It blocks the polling thread, as a pause of the process would.
    let handler = move |request: Bytes| {
        begin.send(request[0]).unwrap();
        let _ = resumed.lock().unwrap().recv();
        tasks.spawn(async { Ok(request) })
    };
    let _registration =
        node.add_client_handler("h", move |request, _| Ok(handler(request))).unwrap();
    let mut first = connect(&folder);
    let [mut leaving, mut staying] = [(); 2].map(|()| connect(&folder));
    send(&mut *first, &call(1));
    assert_eq!(begun.recv_timeout(TIMEOUT), Ok(1));
    send(&mut *leaving, &call(2));
    drop(leaving);
    send(&mut *staying, &call(3));
    drop(resume);
    assert_eq!(begun.recv_timeout(TIMEOUT), Ok(3));
}

#[test]
fn one_thread_serves_all_clients() {
    let folder = Folder::new();
    let (node, tasks) = open(&folder);
    let (sender, threads) = mpsc::channel();
    let handler = move |_| {
        sender.send(std::thread::current().id()).unwrap();
        tasks.spawn(std::future::pending())
    };
    let _registration =
        node.add_client_handler("h", move |request, _| Ok(handler(request))).unwrap();
    let mut clients = Vec::from_iter((0..100).map(|_| connect(&folder)));
    for client in clients.iter_mut() {
        send(&mut **client, &call(0));
    }
    let threads: HashSet<_> =
        clients.iter().map(|_| threads.recv_timeout(TIMEOUT).unwrap()).collect();
    assert_eq!(threads.len(), 1);
    ControlSession::open(&folder.node(1)).unwrap().ask(ControlRequest::Summary).unwrap();
}

#[test]
fn an_unknown_request_is_refused_and_what_is_no_frame_ends_the_connection() {
    let folder = Folder::new();
    let (_node, _) = open(&folder);
    let mut client = connect(&folder);
    let mut answer = [0; 4096];
    send(&mut *client, &[127]);
    let length = client.read(&mut answer, TIMEOUT).unwrap();
    let answer: Result<ControlAnswer, Error> = postcard::from_bytes(&answer[13..length]).unwrap();
    let refusal = answer.unwrap_err();
    assert_eq!((refusal.code, refusal.outcome), (Code::NewerFormat, Outcome::Rejected));
    client.write(b"GET / HTTP/1.1\r\n\r\n", TIMEOUT).unwrap();
    // It lists no request that has begun.
    let go_away = [0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 1, 0];
    let mut last = [0; 64];
    let length = client.read(&mut last, TIMEOUT).unwrap();
    assert_eq!(last[..length], go_away);
    assert_eq!(client.read(&mut [0], TIMEOUT).unwrap(), 0);
}

#[test]
fn many_groups_are_listed_in_pages() {
    let folder = Folder::new();
    let (node, _) = open(&folder);
    let options = group_options(&members_of(std::slice::from_ref(&node)));
    let start = |group_id| {
        start(node.clone(), GroupOptions { group_id, ..options.clone() }, Behaviour::default())
    };
    let _groups = Vec::from_iter((1..=300).map(start));
    let session = ControlSession::open(&folder.node(1)).unwrap();
    let page = |after| match session.ask(ControlRequest::Groups { after }) {
        Ok(ControlAnswer::Groups(page)) => Vec::from_iter(page.iter().map(|it| it.status.group_id)),
        other => panic!("{other:?}"),
    };
    assert_eq!(page(None), Vec::from_iter(1..=256));
    assert_eq!(page(Some(256)), Vec::from_iter(257..=300));
    assert!(page(Some(300)).is_empty());
}
