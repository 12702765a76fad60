//! The clients of a node: a program's, and that of `raftctl`.

use std::fmt;
use std::future::Future;
use std::io;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::connections::Connections;
use super::endpoints::{Endpoints, Tcp};
use super::race::{LastErrors, Race};
use crate::control::caller::ControlCaller;
use crate::control::link::Priority;
use crate::control::messages::{ControlAnswer, ControlRequest, other_version};
use crate::directory::{control_socket, lock};
use crate::os::stream::Stream;
use crate::runtime::Poller;
use crate::task::pending::Pending;
use crate::task::scheduler::{self, Scheduler};
use crate::types::error::{Code, Error, Result};

/// `raftctl` considers a node hung that has not answered a ping for this long.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// How long it waits for a process that is opening or closing the directory.
const TRANSITION_MAX: Duration = Duration::from_secs(2);

/// Starts a polling thread for one connection. It ends with that.
fn start_caller(scheduler: &Scheduler, stream: Box<dyn Stream>) -> Result<ControlCaller> {
    let poller = Arc::<Poller>::default();
    poller.start(&scheduler.0.system)?;
    let caller = ControlCaller::new(&poller, stream).inspect_err(|_| poller.close())?;
    let ended = caller.ended();
    scheduler::start(Box::pin(async move {
        ended.await;
        poller.close();
    }));
    Ok(caller)
}

/// A connection to a control handler of a node, which is usually in another process of this
/// host: see [`Node::add_client_handler`](crate::Node::add_client_handler). Dropping it closes
/// the connection.
///
/// **Threads**: calls may be made from any thread, and many may be in flight.
pub struct ControlClient {
    caller: Arc<ControlCaller>,
    scheduler: Scheduler,
    handler: String,
}

impl ControlClient {
    /// Connects to the handler `name`. Blocks for at most `timeout`. Callbacks run on the threads
    /// of `scheduler`.
    ///
    /// **Errors**: `Unreachable` if no node answers in `directory`; `NotFound` if it has no such
    /// handler; `PermissionDenied`; `ResourceExhausted`; `Forked`.
    pub fn connect(
        scheduler: &Scheduler,
        directory: &Path,
        name: &str,
        timeout: Duration,
    ) -> Result<ControlClient> {
        scheduler.0.check_process()?;
        let stream = attach(directory, timeout)?;
        let caller = Arc::new(start_caller(scheduler, stream)?);
        ControlClient::over(scheduler, caller, name, timeout)
    }

    fn over(
        scheduler: &Scheduler,
        caller: Arc<ControlCaller>,
        name: &str,
        timeout: Duration,
    ) -> Result<ControlClient> {
        let found = ControlClient::find(scheduler.clone(), caller, name.to_string());
        // A thread of the library may connect, and could not wait for a `Pending`.
        let (sender, receiver) = mpsc::sync_channel(1);
        scheduler.spawn(found).on_complete_quick(move |found| {
            let _ = sender.send(found);
        })?;
        receiver.recv_timeout(timeout).unwrap_or_else(|_| Err(not_accepted()))
    }

    pub(super) async fn find(
        scheduler: Scheduler,
        caller: Arc<ControlCaller>,
        handler: String,
    ) -> Result<ControlClient> {
        match caller.send(&ControlRequest::FindHandler(handler.clone()), Priority::Ordinary)?.await
        {
            Ok(_) => Ok(ControlClient { caller, scheduler, handler }),
            Err(error) if error.code == Code::Unreachable => Err(not_accepted()),
            Err(error) => Err(error),
        }
    }

    /// Sends a request of less than 64 MiB. The call has no default timeout: it ends with the
    /// handler's answer, or with the connection. If it ends earlier, the handler's call is
    /// cancelled.
    ///
    /// **Errors**: those of the handler; `Stopped` if that was removed; `Unreachable` if the
    /// connection has ended, with an unknown outcome if the call was in flight; `Busy` if the node
    /// does not read, or with an unknown outcome if 64 MiB of earlier answers are unread;
    /// `TooLarge`; `Forked`.
    pub fn call<'a>(&'a self, request: &'a [u8]) -> Pending<'a, Bytes> {
        let call = Pending::with_limits(move |limits| {
            let sent = self.send(Bytes::copy_from_slice(request));
            self.scheduler.spawn(limits.unless_ended(async { sent?.await }))
        });
        call.waiting_for(|| "the handler has not answered".to_string())
    }

    /// Like [`call`](ControlClient::call), for a task: the request is sent at once, and dropping
    /// the future cancels it.
    pub fn send(&self, request: Bytes) -> Result<impl Future<Output = Result<Bytes>> + 'static> {
        self.scheduler.0.check_process()?;
        let handler = self.handler.clone();
        let call =
            self.caller.send(&ControlRequest::Call { handler, request }, Priority::Ordinary)?;
        Ok(async {
            let ControlAnswer::Bytes(answer) = call.await? else { return Err(other_version()) };
            Ok(answer)
        })
    }

    /// Completes when the connection has ended: the node was closed, its process has ended, or
    /// [`ControlClient::close`] was called.
    pub fn closed(&self) -> Pending<'_, ()> {
        let ControlClient { caller, scheduler, .. } = self;
        Pending::new(|callback| {
            scheduler.0.check_process()?;
            scheduler.spawn_wait("the connection is open", caller.ended()).start(callback)
        })
    }

    /// Ends the connection. Calls in flight fail with an unknown outcome.
    pub fn close(&self) {
        self.caller.close();
    }
}

impl fmt::Debug for ControlClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ControlClient").finish_non_exhaustive()
    }
}

/// The blocking client of `raftctl`. Any number of threads may ask at once.
pub struct ControlSession {
    caller: Arc<ControlCaller>,
    scheduler: Scheduler,
    /// Those of a client.
    connections: Option<Arc<Connections>>,
}

impl ControlSession {
    /// Connects to the node that has this data directory open. If a process is opening or closing
    /// it, as when one takes over from another, this waits briefly.
    /// **Errors**: `NotFound` if no node has; `PermissionDenied`; `Timeout`; `Io`.
    pub fn open(directory: &Path) -> Result<ControlSession> {
        let start = Instant::now();
        let mut is_in_transition = false;
        loop {
            match connect(directory, SILENCE_MAX) {
                Err(error) if error.code == Code::NotFound => {
                    is_in_transition |= lock::holder(directory).is_some();
                    if !is_in_transition || start.elapsed() >= TRANSITION_MAX {
                        return Err(error);
                    }
                    std::thread::sleep(TRANSITION_MAX / 100);
                }
                stream => return ControlSession::over(stream?),
            }
        }
    }

    /// Connects as a client to the first node that answers, in the order of the addresses.
    /// **Errors**: `Unreachable`, `Busy`, `PermissionDenied`, `HandshakeRefused`.
    pub fn dial(endpoints: Endpoints) -> Result<ControlSession> {
        let scheduler = Scheduler::new()?;
        let poller = Arc::<Poller>::default();
        poller.start(&scheduler.0.system).inspect_err(|_| stop(&scheduler))?;
        let connections =
            Connections::of_client(scheduler.clone(), (Box::new(Tcp), poller), endpoints, 0);
        let racing = connections.clone();
        let race = async move {
            let connection = Race::any(&racing, &LastErrors::default()).await?;
            connection.caller().cloned().ok_or_else(other_version)
        };
        let caller = scheduler.spawn(race).wait().inspect_err(|_| {
            connections.close();
            stop(&scheduler);
        })?;
        // A node ends the connection of a client that is silent.
        let pinging = (caller.clone(), scheduler.clone());
        scheduler::start(Box::pin(async move {
            let (caller, scheduler) = pinging;
            let _ = caller.ping(&scheduler, SILENCE_MAX).await;
            caller.close();
        }));
        Ok(ControlSession { caller, scheduler, connections: Some(connections) })
    }

    /// A session on any connection to a node.
    pub fn over(stream: Box<dyn Stream>) -> Result<ControlSession> {
        let scheduler = Scheduler::new()?;
        let caller = start_caller(&scheduler, stream).inspect_err(|_| stop(&scheduler))?;
        Ok(ControlSession { caller: Arc::new(caller), scheduler, connections: None })
    }

    /// A client of a control handler, which ends with the session.
    /// **Errors**: see [`ControlClient::connect`].
    pub fn handler(&self, name: &str, timeout: Duration) -> Result<ControlClient> {
        ControlClient::over(&self.scheduler, self.caller.clone(), name, timeout)
    }

    pub fn has_ended(&self) -> bool {
        self.caller.has_ended()
    }

    /// Waits for as long as the node answers pings.
    pub fn ask(&self, request: ControlRequest) -> Result<ControlAnswer> {
        let caller = self.caller.clone();
        let scheduler = self.scheduler.clone();
        let ask = async move { caller.ask(&request, &scheduler, SILENCE_MAX).await };
        self.scheduler.spawn(ask).wait()
    }
}

impl Drop for ControlSession {
    fn drop(&mut self) {
        self.caller.close();
        if let Some(connections) = &self.connections {
            connections.close();
        }
        stop(&self.scheduler);
    }
}

pub(super) fn not_accepted() -> Error {
    Error::rejected(Code::Unreachable, "the node has not accepted the connection")
}

fn stop(scheduler: &Scheduler) {
    // It fails only in a forked child, which has none of the threads.
    let _ = scheduler.close_after(async { Ok(()) }).wait();
}

/// **Errors**: `Unreachable` if another attempt may help; `PermissionDenied`; `ResourceExhausted`.
pub(super) fn attach(directory: &Path, timeout: Duration) -> Result<Box<dyn Stream>> {
    connect(directory, timeout).map_err(|error| match error.code {
        Code::PermissionDenied | Code::ResourceExhausted => error,
        _ => Error::rejected(Code::Unreachable, error.message),
    })
}

fn connect(directory: &Path, timeout: Duration) -> Result<Box<dyn Stream>> {
    control_socket::connect(directory, timeout)
        .map_err(|error| unconnected(directory, timeout, &error))
}

fn unconnected(directory: &Path, timeout: Duration, error: &io::Error) -> Error {
    let holder = lock::holder(directory);
    let directory = directory.display();
    let message = match (error.kind(), holder) {
        (io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused, Some(process_id)) => format!(
            "process {process_id} uses the data directory {directory}, but has no socket `{}` \
             there: the node is still opening, or is closing",
            control_socket::FILE
        ),
        (io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused, _) => {
            format!("no node is running with the data directory {directory}")
        }
        (io::ErrorKind::PermissionDenied, _) => {
            let message = format!(
                "the node in {directory} answers only the user that runs it: use that user, or root"
            );
            return Error::rejected(Code::PermissionDenied, message);
        }
        (io::ErrorKind::WouldBlock, _) => {
            let seconds = timeout.as_secs();
            let message =
                format!("the node in {directory} has accepted no connection for {seconds} s");
            return Error::rejected(Code::Timeout, message);
        }
        _ => return Error::from_io("reach the node in", directory, error),
    };
    Error::rejected(Code::NotFound, message)
}
