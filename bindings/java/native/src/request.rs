//! Requests to a state machine that wait for their answer. Java refers to them by number, and
//! answers each one once.

use std::sync::Arc;

use jni::objects::{JByteArray, JClass};
use jni::EnvUnowned;
use libraft::machine::{AnyReply, MachineError, MachineResult, Opened, SnapshotSaver};
use libraft_shared::Requests;

use crate::boundary;
use crate::flat::Reader;
use crate::machine::{read_answer, read_results, Bridge, Prepared};
use crate::snapshot::SharedStream;

/// The unanswered requests of all state machines in the process.
pub static REQUESTS: Requests<Unanswered> = Requests::new();

pub struct Unanswered {
    pub reply: AnyReply,
    /// The stream of a snapshot, which Java uses until it answers.
    pub stream: Option<Box<SharedStream>>,
    /// For a request to prepare a snapshot, the bridge that will save it.
    pub bridge: Option<Arc<Bridge>>,
}

impl Unanswered {
    pub fn answer(self, answer: &[u8]) {
        match read_answer(answer) {
            Ok(data) => self.succeed(data),
            Err(error) => self.fail(error.message),
        }
    }

    fn is_ignored(&self) -> bool {
        self.reply.cancellation().is_cancelled()
            || self.stream.as_ref().is_some_and(|it| it.has_failed_to_read())
    }

    pub fn fail(self, message: String) {
        self.reply.fail(MachineError { message });
    }

    fn succeed(self, data: &[u8]) {
        match (self.reply, self.bridge) {
            (AnyReply::Opened(reply), _) => reply.send(read_opened(data)),
            (AnyReply::Applied(reply), _) => {
                let results = read_results(data);
                reply.send(results.map_err(|error| MachineError::new(error.message)));
            }
            (AnyReply::Prepared(reply), Some(bridge)) => {
                let view = Reader::new(data).long();
                let prepared = view.map(|view| -> Box<dyn SnapshotSaver> {
                    Box::new(Prepared::new(bridge, view))
                });
                reply.send(prepared.map_err(|error| MachineError::new(error.message)));
            }
            // Dropping the reply reports a failure.
            (AnyReply::Prepared(_), None) => (),
            (AnyReply::Done(reply), _) => reply.send(Ok(())),
        }
    }
}

fn read_opened(data: &[u8]) -> MachineResult<Opened> {
    let mut reader = Reader::new(data);
    match reader.long() {
        Ok(applied_index) => Ok(Opened { applied_index }),
        Err(error) => Err(MachineError::new(error.message)),
    }
}

/// 1 if the request's answer is ignored: its group has stopped, or its snapshot is unreadable.
#[no_mangle]
pub extern "system" fn Java_io_libraft_MachineBridge_isIgnored<'local>(
    _env: EnvUnowned<'local>,
    _class: JClass<'local>,
    request: i64,
) -> i32 {
    REQUESTS.with(request as u64, |it| it.is_ignored()).unwrap_or(true).into()
}

/// Answers a request that the bridge did not answer at once.
#[no_mangle]
pub extern "system" fn Java_io_libraft_MachineBridge_answer<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    request: i64,
    answer: JByteArray<'local>,
) {
    boundary::run(env, |env| {
        let answer = boundary::read_array(env, &answer);
        let Some(request) = REQUESTS.take(request as u64) else { return Ok(()) };
        match &answer {
            Ok(answer) => request.answer(answer),
            Err(error) => request.fail(format!("the answer could not be read: {error}")),
        }
        answer.map(|_| ())
    });
}
