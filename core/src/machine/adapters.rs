//! Makes a [`RequestHandler`] of a state machine whose methods answer by returning.

use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind};

use super::{
    Alarm, Apply, ConcurrentStateMachine, EntryResult, IntoEntryResult, MachineError, MachineKind,
    MachineResult, OnDiskStateMachine, Opened, PreparedSnapshot, QueryHandler, Reply, Request,
    RequestHandler, Saved, SnapshotSaver, SnapshotWriter, StateMachine,
};
use crate::types::error::panic_text;

/// A state machine that is not called again after a panic, which may have left it inconsistent.
struct PanicGuarded<M> {
    machine: M,
    panic: Option<MachineError>,
}

impl<M> PanicGuarded<M> {
    fn new(machine: M) -> PanicGuarded<M> {
        PanicGuarded { machine, panic: None }
    }

    fn call<T>(&mut self, method: impl FnOnce(&mut M) -> MachineResult<T>) -> MachineResult<T> {
        self.check()?;
        let result = catch_panic(|| method(&mut self.machine));
        result.inspect_err(|panic| self.panic = Some(panic.clone()))?
    }

    /// For a method that changes nothing, so that its panic leaves the state intact.
    fn read<T>(&self, method: impl FnOnce(&M) -> MachineResult<T>) -> MachineResult<T> {
        self.check()?;
        catch_panic(|| method(&self.machine))?
    }

    fn check(&self) -> MachineResult<()> {
        let failed = |panic| Err(MachineError::new(format!("in an earlier call, {panic}")));
        self.panic.as_ref().map_or(Ok(()), failed)
    }
}

pub(super) fn catch_panic<T>(call: impl FnOnce() -> T) -> MachineResult<T> {
    catch_unwind(AssertUnwindSafe(call)).map_err(|panic| {
        MachineError::new(format!("the state machine panicked: {}", panic_text(&*panic)))
    })
}

/// Defines the handler for one trait, named like its [`MachineKind`]. The traits have the same
/// methods for most requests. `$other` gets the rest, and `$method`s are added to the handler.
macro_rules! adapter {
    ($kind:ident for $machine:ident, $other:ident $(, $method:item)?) => {
        pub(super) struct $kind<M, R>(PanicGuarded<M>, PhantomData<fn() -> R>);

        impl<M, R> $kind<M, R> {
            pub(super) fn new(machine: M) -> Self {
                $kind(PanicGuarded::new(machine), PhantomData)
            }
        }

        impl<M: $machine<R>, R: IntoEntryResult> RequestHandler for $kind<M, R> {
            fn kind(&self) -> MachineKind {
                MachineKind::$kind
            }

            fn quick(&self) -> bool {
                self.0.machine.quick()
            }

            fn evaluates_from(&self) -> Option<u64> {
                self.0.machine.evaluates_from()
            }

            fn alarm(&self) -> Option<Alarm> {
                self.0.machine.alarm()
            }

            fn restores_asynchronously(&self) -> bool {
                false
            }

            fn handle(&mut self, request: Request) {
                let machine = &mut self.0;
                match request {
                    Request::Apply(Apply { entries, reply }) => {
                        reply.send(machine.call(|m| m.apply(&entries)).map(entry_results))
                    }
                    Request::RestoreSnapshot(mut reader, reply) => {
                        reply.send(machine.call(|m| m.restore_snapshot(&mut reader)));
                    }
                    Request::Query(data, reply) => reply.send(machine.read(|m| m.query(&data))),
                    Request::Evaluate(batch, reply) => {
                        reply.send(machine.read(|m| m.evaluate(&batch)))
                    }
                    _ => $other(machine, request),
                }
            }

            $($method)?
        }
    };
}

adapter!(InMemory for StateMachine, in_memory);
adapter!(Concurrent for ConcurrentStateMachine, concurrent,
    fn concurrent_queries(&self) -> Option<QueryHandler> {
        self.0.machine.concurrent_queries()
    }
);
adapter!(OnDisk for OnDiskStateMachine, on_disk,
    fn concurrent_queries(&self) -> Option<QueryHandler> {
        self.0.machine.concurrent_queries()
    }
);

fn in_memory<M: StateMachine<R>, R: IntoEntryResult>(
    machine: &mut PanicGuarded<M>,
    request: Request,
) {
    match request {
        Request::Open(reply) => reply.send(Ok(Opened::default())),
        Request::SaveSnapshot(mut writer, reply) => {
            reply.send(machine.call(|m| m.save_snapshot(&mut *writer)).map(|()| writer.finish()));
        }
        _ => refuse(request),
    }
}

fn concurrent<M: ConcurrentStateMachine<R>, R: IntoEntryResult>(
    machine: &mut PanicGuarded<M>,
    request: Request,
) {
    match request {
        Request::Open(reply) => reply.send(Ok(Opened::default())),
        Request::PrepareSnapshot(reply) => {
            reply.send(machine.call(M::prepare_snapshot).map(PreparedSnapshot::into_saver));
        }
        _ => refuse(request),
    }
}

fn on_disk<M: OnDiskStateMachine<R>, R: IntoEntryResult>(
    machine: &mut PanicGuarded<M>,
    request: Request,
) {
    match request {
        Request::Open(reply) => {
            reply.send(machine.call(M::open).map(|applied_index| Opened { applied_index }));
        }
        Request::Sync(reply) => reply.send(machine.call(M::sync)),
        Request::PrepareSnapshot(reply) => {
            reply.send(machine.call(M::prepare_snapshot).map(PreparedSnapshot::into_saver));
        }
        _ => refuse(request),
    }
}

fn entry_results<R: IntoEntryResult>(results: Vec<R>) -> Vec<EntryResult> {
    results.into_iter().map(R::into_entry_result).collect()
}

/// Fails a request that the library never sends to this kind of state machine.
fn refuse(request: Request) {
    let (kind, _, reply) = request.into_parts();
    reply.fail(MachineError::new(format!("this kind of state machine has no `{}`", kind.name())));
}

/// Holds `None` once the view is saved.
pub(super) struct Saver<P>(pub(super) Option<P>);

impl<P: PreparedSnapshot> SnapshotSaver for Saver<P> {
    fn save(&mut self, mut writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        if let Some(prepared) = self.0.take() {
            let saved = catch_panic(|| prepared.save(&mut *writer)).and_then(|saved| saved);
            reply.send(saved.map(|()| writer.finish()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_reported_with_its_text_and_fails_all_later_calls() {
        let mut guarded = PanicGuarded::new(0);
        guarded.call::<()>(|_| Err(MachineError::new("an error is no panic"))).unwrap_err();
        let error = guarded.call::<()>(|count| panic!("at {count}")).unwrap_err();
        assert_eq!(error.message, "the state machine panicked: at 0");
        let error = guarded.call(|count| Ok(*count)).unwrap_err();
        assert_eq!(error.message, "in an earlier call, the state machine panicked: at 0");
    }
}
