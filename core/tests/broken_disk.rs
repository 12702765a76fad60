//! Tests that a failing disk takes every group of its node out of service, even those that
//! are still opening.

mod support;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use libraft::machine::{Machine, MachineKind, Opened, Reply, Request, RequestHandler};
use libraft::{Code, GroupOptions, Node};
use support::{
    Behaviour, Folder, TIMEOUT, callback, eventually, group_options, members_of, node_options,
    propose, recorder,
};

/// A state machine that finishes opening when the test sends its reply.
#[derive(Default)]
struct Late {
    opening: Arc<Mutex<Option<Reply<Opened>>>>,
}

impl RequestHandler for Late {
    fn kind(&self) -> MachineKind {
        MachineKind::InMemory
    }

    fn handle(&mut self, request: Request) {
        if let Request::Open(reply) = request {
            *self.opening.lock().unwrap() = Some(reply);
        }
    }
}

/// Makes every write to a file fail, or succeed again. The threads must block signals, or SIGXFSZ
/// kills the process; the library's do.
fn let_writes_fail(fail: bool) {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: the struct is valid for writing and for reading.
    unsafe {
        assert_eq!(libc::getrlimit(libc::RLIMIT_FSIZE, &mut limit), 0);
        limit.rlim_cur = if fail { 0 } else { limit.rlim_max };
        assert_eq!(libc::setrlimit(libc::RLIMIT_FSIZE, &limit), 0);
    }
}

#[test]
fn groups_that_open_and_groups_that_are_started_later_are_notified_that_the_disk_failed() {
    support::log::write_down();
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let (machine, _probe) = recorder(Behaviour::default());
    let group = node.start_group(group_options(&members), machine).unwrap();
    propose(&group, "kept").unwrap();
    let late = Late::default();
    let opening = late.opening.clone();
    let options = |group_id| GroupOptions { group_id, ..group_options(&members) };
    let second = node.start_group(options(2), Machine::deferred(late)).unwrap();
    let (waits, waiting) = callback();
    second.propose(b"x").on_complete(waits).unwrap();
    let reply = eventually("open to be called", || opening.lock().unwrap().take());

    let_writes_fail(true);
    let failed = propose(&group, "lost");
    let refused = waiting.recv_timeout(TIMEOUT);
    let (machine, _probe_of_third) = recorder(Behaviour::default());
    let third = node.start_group(options(3), machine).unwrap();
    let not_ready = third.wait_ready(TIMEOUT).wait();
    let_writes_fail(false);

    assert_eq!(failed.unwrap_err().code, Code::StorageFailed);
    assert_eq!(refused.unwrap().unwrap_err().code, Code::StorageFailed);
    assert_eq!(not_ready.unwrap_err().code, Code::StorageFailed);
    // The state machine opens after the disk has failed. The group must stay out of service.
    reply.send(Ok(Opened::default()));
    assert_eq!(second.wait_ready(TIMEOUT).wait().unwrap_err().code, Code::StorageFailed);
    // Wait ten ticks, in which nothing more may be logged.
    std::thread::sleep(Duration::from_millis(100));
    assert!(!node.status().unwrap().full);
    assert_eq!(node.close().wait().unwrap_err().code, Code::StorageFailed);
    // The log must report the disk failure once, and must not report a full disk.
    let lines = support::log::lines();
    let has = |words: &str| lines.iter().filter(|line| line.contains(words)).count();
    assert_eq!(has("ERROR the node is out of service"), 1, "{lines:#?}");
    assert_eq!(has("no space left"), 0, "{lines:#?}");
}
