//! The calls of `SnapshotWriter.java` and `SnapshotReader.java`.

use std::io::{self, Read, Write};
use std::path::PathBuf;

use libraft::internals::folder::{read_folder, write_folder};
use libraft::machine::{SnapshotReader, SnapshotWriter};
use libraft::{Bytes, Code, Error, Result};
use libraft_shared::Value;

use crate::encoding::{Values, mismatch};
use crate::machine;

pub enum Stream {
    Writer(Box<dyn SnapshotWriter>),
    Reader(SnapshotReader),
}

/// Uses the stream of the request that the first value names.
pub fn invoke(name: &str, mut given: Values) -> Result<Value> {
    let answered = || failed("the callback has already answered, which ends the use of its stream");
    let stream = machine::stream(given.read("request")?).ok_or_else(answered)?;
    let reentered = || failed("a storage cannot use the snapshot that is stored in it");
    let mut stream = stream.try_lock().ok_or_else(reentered)?;
    let done = match (name, &mut *stream) {
        ("Snapshot.write", Stream::Writer(writer)) => {
            writer.write_all(&given.read::<Bytes>("bytes")?)
        }
        ("Snapshot.write_folder", Stream::Writer(writer)) => {
            write_folder(&mut **writer, &given.read::<PathBuf>("folder")?)
        }
        ("Snapshot.is_comparison", Stream::Writer(writer)) => {
            return Ok(Value::Flag(writer.is_comparison()));
        }
        ("Snapshot.read", Stream::Reader(reader)) => {
            return read(reader, given.read("length")?).map_err(failed);
        }
        ("Snapshot.read_folder", Stream::Reader(reader)) => {
            reader.unread(&given.read::<Bytes>("ahead")?);
            read_folder(reader, &given.read::<PathBuf>("folder")?)
        }
        _ => return Err(mismatch()),
    };
    done.map(|()| Value::Nothing).map_err(failed)
}

fn read(mut reader: impl Read, length_max: u64) -> io::Result<Value> {
    let mut bytes = vec![0; length_max as usize];
    let length = reader.read(&mut bytes)?;
    bytes.truncate(length);
    Ok(Value::Bytes(bytes.into()))
}

fn failed(why: impl ToString) -> Error {
    Error::rejected(Code::Io, why.to_string())
}
