//! Puts many entries, requests or completions into one block, which JavaScript gets at once.
//!
//! The block is an `ArrayBuffer`, little-endian like all platforms that this runs on. It has
//! `count` indexes and `count` terms (u64), `count` times (f64), `count + 1` offsets into the bytes
//! and `count` call ids (u32), `count` flags for effects (u8), and then the bytes of all rows,
//! concatenated. JavaScript makes views of it (`lib/columns.ts`) and owns the memory. The library
//! never changes it afterwards, so programs may keep the views.

use std::ffi::c_void;
use std::ptr;

use libraft::Completion;
use libraft::machine::{AppliedEntry, Batch};
use napi::bindgen_prelude::{ArrayBuffer, FromNapiValue};
use napi::{Env, Error, Result, check_status, sys};

/// One line of the table. Except in a completion, `call` is the machine version, which fits.
#[derive(Clone, Default)]
pub struct Row<'a> {
    index: u64,
    term: u64,
    time_ms: u64,
    call: u32,
    is_effect: bool,
    bytes: &'a [u8],
}

impl Row<'_> {
    pub fn of_entry(entry: &AppliedEntry) -> Row<'_> {
        let AppliedEntry { index, term, time_ms, is_effect, .. } = *entry;
        let call = entry.machine_version as u32;
        Row { index, term, time_ms, call, is_effect, bytes: &entry.data }
    }

    pub fn of_request<'a>(batch: &Batch, bytes: &'a [u8]) -> Row<'a> {
        let Batch { index, term, time_ms, .. } = *batch;
        Row { index, term, time_ms, call: batch.machine_version as u32, is_effect: false, bytes }
    }

    pub fn of_completion(call: u32, done: &Completion) -> Row<'_> {
        Row { index: done.index, term: done.term, call, bytes: &done.result, ..Row::default() }
    }
}

/// The number of rows, and their block.
pub fn pack<'env, 'a>(
    env: &'env Env,
    rows: impl ExactSizeIterator<Item = Row<'a>> + Clone,
) -> Result<(u32, ArrayBuffer<'env>)> {
    let count = rows.len();
    let total: usize = rows.clone().map(|row| row.bytes.len()).sum();
    if u32::try_from(total).is_err() {
        return Err(Error::from_reason(format!("{total} bytes at once are more than 4 GiB")));
    }
    let offsets_at = count * 24;
    let calls_at = offsets_at + (count + 1) * 4;
    let effects_at = calls_at + count * 4;
    let bytes_at = effects_at + count;
    let block = filled(env, bytes_at + total, |buffer| {
        let mut end = bytes_at;
        put(buffer, offsets_at, &0u32.to_le_bytes());
        for (position, row) in rows.enumerate() {
            put(buffer, position * 8, &row.index.to_le_bytes());
            put(buffer, (count + position) * 8, &row.term.to_le_bytes());
            put(buffer, (2 * count + position) * 8, &(row.time_ms as f64).to_le_bytes());
            put(buffer, calls_at + position * 4, &row.call.to_le_bytes());
            buffer[effects_at + position] = row.is_effect.into();
            put(buffer, end, row.bytes);
            end += row.bytes.len();
            let offset = (end - bytes_at) as u32;
            put(buffer, offsets_at + (position + 1) * 4, &offset.to_le_bytes());
        }
    })?;
    Ok((count as u32, block))
}

fn put(buffer: &mut [u8], at: usize, bytes: &[u8]) {
    buffer[at..at + bytes.len()].copy_from_slice(bytes);
}

/// An `ArrayBuffer` of JavaScript's own memory, zeroed, then filled.
pub fn filled<'env>(
    env: &'env Env,
    length: usize,
    fill: impl FnOnce(&mut [u8]),
) -> Result<ArrayBuffer<'env>> {
    let mut data = ptr::null_mut::<c_void>();
    let mut value = ptr::null_mut();
    // SAFETY: this is the environment's thread, and both outputs are valid for writing.
    check_status!(unsafe {
        sys::napi_create_arraybuffer(env.raw(), length, &mut data, &mut value)
    })?;
    if length > 0 {
        // SAFETY: Node.js has just allocated `length` bytes there, and nothing else refers to them
        // yet.
        fill(unsafe { std::slice::from_raw_parts_mut(data.cast(), length) });
    }
    // SAFETY: `value` is the ArrayBuffer made above.
    unsafe { ArrayBuffer::from_napi_value(env.raw(), value) }
}
