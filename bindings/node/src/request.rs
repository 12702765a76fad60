//! Requests to a state machine, and those that JavaScript has not answered yet.

use std::io;

use libraft::machine::{AnyReply, MachineError, MachineResult, Request, SnapshotInfo, StateGuard};
use libraft::{Code, Error, Result};

use crate::catalog::FactoryReply;
use crate::connector::ConnectorReply;
use crate::storage::{Answer, StorageReply};
use crate::stream::{Command, Commands};

/// A request to a state machine in JavaScript, which answers it once.
pub enum MachineRequest {
    /// Save the state, or the prepared view with this number.
    Save {
        is_comparison: bool,
        prepared: Option<u32>,
        commands: Commands,
    },
    Restore {
        info: SnapshotInfo,
        commands: Commands,
    },
    /// A request that needs no transfer.
    Other(Request),
}

/// The number of an unanswered request. A number of JavaScript represents it exactly.
pub type RequestId = i64;

/// A request to a state machine, a storage, a connector or a factory that JavaScript has not
/// answered yet. Dropping it reports a failure.
pub enum Unanswered {
    Reply(AnyReply),
    Stream(Commands),
    Storage(StorageReply),
    Connector(ConnectorReply),
    Factory(FactoryReply),
    /// Answered when a factory's `delete` has ended, even if its call was abandoned.
    Guard(StateGuard),
}

impl Unanswered {
    /// Reports success for a request whose answer has no value.
    pub fn done(self) {
        match self {
            Unanswered::Reply(AnyReply::Done(reply)) => reply.send(Ok(())),
            Unanswered::Stream(commands) => finish(&commands, Ok(())),
            Unanswered::Storage(reply) => answer(&reply, Ok(Answer::Done)),
            Unanswered::Factory(FactoryReply::Delete(reply)) => drop(reply.send(Ok(()))),
            Unanswered::Guard(guard) => drop(guard),
            other => other.fail("the callback did not return what it must"),
        }
    }

    pub fn fail(self, message: &str) {
        let error = MachineError::new(message);
        match self {
            Unanswered::Reply(reply) => reply.fail(error),
            Unanswered::Stream(commands) => finish(&commands, Err(error)),
            Unanswered::Storage(reply) => answer(&reply, Err(Error::rejected(Code::Io, message))),
            Unanswered::Factory(reply) => reply.fail(error),
            Unanswered::Guard(guard) => drop(guard),
            Unanswered::Connector(reply) => drop(reply.send(Err(io::Error::other(message)))),
        }
    }
}

/// Sending fails only if the thread of the transfer is gone, and then the library knows already.
fn finish(commands: &Commands, result: MachineResult<()>) {
    let _ = commands.send(Command::Finish(result));
}

/// The thread of the library that made the call waits for this answer, and for no other.
pub fn answer(reply: &StorageReply, result: Result<Answer>) {
    let _ = reply.send(result);
}
