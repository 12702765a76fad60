//! Tests with real threads, and a clock that only the test advances.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::*;
use crate::runtime::system::{OperatingSystem, Signal};

#[derive(Default)]
pub(in crate::runtime) struct ManualSystem {
    real: OperatingSystem,
    now: Mutex<Option<Instant>>,
    lacks_threads: AtomicBool,
}

impl ManualSystem {
    pub(in crate::runtime) fn advance(&self, length: Duration) {
        let later = self.now() + length;
        *self.now.lock() = Some(later);
    }
}

impl System for ManualSystem {
    fn now(&self) -> Instant {
        *self.now.lock().get_or_insert_with(|| self.real.now())
    }

    fn spawn(&self, name: &'static str, body: Box<dyn FnOnce() + Send>) -> Result<()> {
        if self.lacks_threads.load(Ordering::Relaxed) {
            return Err(Error::rejected(Code::ResourceExhausted, "no threads"));
        }
        self.real.spawn(name, body)
    }

    fn sleep(&self, _: Duration) {
        std::thread::yield_now();
    }

    fn wait(&self, signal: &Signal, _: Duration) {
        signal.wait(Duration::from_millis(1));
    }

    fn idle_time(&self) -> Duration {
        Duration::from_secs(3600)
    }

    fn join(&self) {
        self.real.join();
    }
}

pub(in crate::runtime) fn supervisor() -> (Arc<ManualSystem>, Arc<Supervisor>) {
    let system = Arc::<ManualSystem>::default();
    (system.clone(), Supervisor::new(system, 1))
}

/// Returns once a job is running. It blocks until the sender is dropped.
fn blocked(supervisor: &Arc<Supervisor>, lane: Lane) -> (Job, Sender<()>) {
    let (begun, has_begun) = unbounded();
    let (release, released) = unbounded::<()>();
    let job = supervisor.run(lane, "a test", move |_| {
        begun.send(()).unwrap();
        let _ = released.recv();
    });
    has_begun.recv().unwrap();
    (job, release)
}

#[test]
fn a_job_hangs_only_while_it_makes_no_progress_and_so_do_those_behind_it() {
    let (system, supervisor) = supervisor();
    let (running, _release) = blocked(&supervisor, Lane::Send);
    let queued = supervisor.run(Lane::Send, "the next", |_| {});
    for _ in 0..3 {
        running.progress();
        supervisor.tick();
        system.advance(HANGS_AFTER / 2);
        assert!(!running.hangs() && !queued.hangs() && supervisor.hang(Lane::Send).is_none());
    }
    system.advance(HANGS_AFTER / 2);
    assert!(running.hangs() && queued.hangs());
    assert_eq!(supervisor.hang(Lane::Send).unwrap().label(), "a test");
    running.set_limit(2 * HANGS_AFTER);
    assert!(!running.hangs());
}

#[test]
fn a_full_lane_delays_no_other_and_never_runs_a_cancelled_job() {
    let (_, supervisor) = supervisor();
    let (_, release) = blocked(&supervisor, Lane::Send);
    let (ran, has_run) = unbounded();
    supervisor.run(Lane::Send, "cancelled", move |_| ran.send(()).unwrap()).cancel();
    blocked(&supervisor, Lane::Receive);
    drop(release);
    assert!(has_run.recv().is_err());
}

#[test]
fn close_abandons_an_audit_that_hangs_but_not_a_write_to_the_checkpoint() {
    let (system, supervisor) = supervisor();
    let (audit, _release_audit) = blocked(&supervisor, Lane::Audit);
    let (write, release_write) = blocked(&supervisor, Lane::Journal);
    supervisor.stop();
    assert_eq!(supervisor.awaited().unwrap().lane(), Lane::Audit);
    system.advance(HANGS_AFTER);
    assert_eq!(supervisor.awaited().unwrap().lane(), Lane::Journal);
    drop(release_write);
    supervisor.join();
    assert!(write.is_over() && !audit.is_over());
}

#[test]
fn a_job_waits_out_a_shortage_of_threads_unless_its_caller_wants_the_error() {
    let (system, supervisor) = supervisor();
    system.lacks_threads.store(true, Ordering::Relaxed);
    let (ran, has_run) = unbounded();
    let report = |name| {
        let ran = ran.clone();
        move |_: &Job| ran.send(name).unwrap()
    };
    supervisor.run(Lane::Save, "patient", report("patient"));
    assert!(supervisor.try_run(Lane::Save, "impatient", report("impatient")).is_err());
    assert_eq!(supervisor.tick().len(), 1);
    system.lacks_threads.store(false, Ordering::Relaxed);
    assert!(supervisor.tick().is_empty());
    drop(ran);
    assert_eq!(has_run.iter().collect::<Vec<_>>(), ["patient"]);
}

#[test]
fn a_read_of_a_key_takes_an_idle_thread_and_never_waits_for_a_busy_one() {
    let (_, supervisor) = supervisor();
    let threads = || {
        let state = supervisor.state.lock();
        let queue = &state.lanes[&Lane::KeyRead];
        (queue.thread_count, queue.idle_count)
    };
    drop(blocked(&supervisor, Lane::KeyRead));
    while threads() != (1, 1) {
        std::thread::yield_now();
    }
    let _first = blocked(&supervisor, Lane::KeyRead);
    assert_eq!(threads(), (1, 0));
    let _second = blocked(&supervisor, Lane::KeyRead);
    assert_eq!(threads(), (2, 0));
}
