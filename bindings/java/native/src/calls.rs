//! The calls that only Java has. All others are those of `bindings/shared`.

use std::sync::Arc;

use libraft::logging::{LogLevel, LogRecord};
use libraft::{Bytes, Cancellation, Result};
use libraft_shared::calls::{Node, Runtime, Storage};
use libraft_shared::{Class, Language, LogQueue, Value};

use crate::completions::{Call, Completions};
use crate::encoding::{Values, decode, mismatch};
use crate::factory::JavaFactory;
use crate::machine::{self, JavaAlarm, JavaMachine};
use crate::storage::JavaStorage;
use crate::{handles, snapshot};

/// The log records of one class loader.
#[derive(Clone)]
struct Log(Arc<LogQueue>);

impl Class for Log {
    const NAME: &str = "Log";
}

/// Makes the call that the first value names.
pub fn invoke(mut given: Values) -> Result<Value> {
    let name: String = given.read("name")?;
    Ok(match name.as_str() {
        "Completions.create" => Completions::default().into(),
        "Completions.submit" => given.read::<Completions>("this")?.submit(given)?.into(),
        "Node.start_group" => {
            let node: Node = given.read("this")?;
            let (options, machine) = JavaMachine::read(given.value())?;
            node.start_group(options, machine)?.into()
        }
        "Node.start_catalog" => {
            let node: Node = given.read("this")?;
            let factory = JavaFactory(handles::take(given.read("factory")?)?);
            node.start_catalog(given.read("options")?, factory)?.into()
        }
        "Storage.create" => {
            let storage = JavaStorage(handles::take(given.read("storage")?)?);
            Storage { inner: Arc::new(storage) }.into()
        }
        "Storage.is_call_cancelled" => Value::Flag(Cancellation::of_storage_call().is_cancelled()),
        "Request.is_cancelled" => Value::Flag(machine::is_cancelled(given.read("request")?)),
        "Alarm.create" => JavaAlarm::default().into(),
        "Alarm.time_ms" => {
            let JavaAlarm(alarm) = given.read("this")?;
            alarm.time_ms().map_or(Value::Nothing, |it| Value::Id(it.into()))
        }
        "Log.create" => Log(LogQueue::new(())).into(),
        "Log.origin" => Value::Id(given.read::<Log>("this")?.0.origin().into()),
        "Log.take" => {
            let Log(records) = given.read("this")?;
            records.wait();
            Value::List(records.take().into_iter().map(log_record).collect())
        }
        name if name.starts_with("Snapshot.") => snapshot::invoke(name, given)?,
        name => act(name, given)?,
    })
}

/// Makes a call without a result, or one of `bindings/shared`.
fn act(name: &str, mut given: Values) -> Result<Value> {
    match name {
        "Handle.free" => handles::remove(given.read("key")?),
        "Call.cancel" => handles::take::<Call>(given.read("key")?)?.0.cancel(),
        "Request.answer" => {
            let request = given.read("request")?;
            let answer = given.read::<Bytes>("answer")?;
            machine::answer(request, decode(answer.into())?.value());
        }
        "Alarm.wake_at" => {
            let JavaAlarm(alarm) = given.read("this")?;
            alarm.wake_at(given.read::<Option<u64>>("time_ms")?);
        }
        "Log.set_level" => {
            let Log(records) = given.read("this")?;
            let level = LogLevel::from_number(given.read::<i64>("level")? as i32);
            records.set_level(level.ok_or_else(mismatch)?)?;
        }
        "Log.close" => given.read::<Log>("this")?.0.close(),
        "Runtime.exit" => {
            let runtime: Runtime = given.read("this")?;
            runtime.begin_exit();
            runtime.wait_for_exit();
        }
        _ => return Language::Java.call(name, given.rest()).map_err(|refusal| refusal.error),
    }
    Ok(Value::Nothing)
}

fn log_record(record: LogRecord) -> Value {
    let text = format!("{}: {}", record.target, record.message);
    Value::List(vec![Value::Number(record.level as i128), Value::Text(text)])
}
