//! The entry of a batch: the effect of `evaluate`, and how each request of the batch ends.
//!
//! It holds every decision of the leader, so each member completes its own callers from it, and
//! records its idempotency keys without deciding again. `docs/internals/formats.md` has the layout.

use bytes::{BufMut, Bytes};

use super::entry::{ProposalId, WAKE, read_key, read_varint, split_time, write_time, write_varint};
use super::key_table::KeyPlace;
use crate::types::error::Code;
use crate::types::proposal::EntryKey;

const BATCH_MARK: &[u8] = &[0, 7];

const RESULT: u8 = 0;
const REFUSAL: u8 = 1;
const REJECTION: u8 = 2;
const REPETITION: u8 = 3;

/// How a request ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestAnswer<'a> {
    Result(&'a [u8]),
    Refusal(&'a str),
    /// It has no effect, and does not use up its idempotency key.
    Rejection(Code, &'a str),
    /// It gets the result of the first call with its key.
    Repetition(KeyPlace),
}

impl RequestAnswer<'_> {
    /// Whether it comes from `evaluate`.
    pub fn is_evaluated(&self) -> bool {
        matches!(self, RequestAnswer::Result(_) | RequestAnswer::Refusal(_))
    }
}

#[derive(Clone, Copy, Debug)]
pub struct AnsweredRequest<'a> {
    /// From 1, in the order of the batch.
    pub position: u32,
    /// `None` for the request that `wake_at` has asked for.
    pub id: Option<ProposalId>,
    pub key: Option<EntryKey>,
    pub answer: RequestAnswer<'a>,
}

#[derive(Clone, Copy, Debug)]
pub struct BatchEntry<'a> {
    pub time_ms: u64,
    /// Whether `evaluate` has answered the request of `wake_at`.
    pub has_woken: bool,
    pub effect: &'a [u8],
    requests: &'a [u8],
}

impl<'a> BatchEntry<'a> {
    /// The data of an entry. Each answer comes with the data of its proposal, up to the payload.
    pub fn encode(time_ms: u64, effect: &[u8], answers: &[(&[u8], RequestAnswer<'_>)]) -> Bytes {
        let bytes = |(head, answer): &(&[u8], RequestAnswer<'_>)| match answer {
            RequestAnswer::Result(result) => head.len() + 5 + result.len(),
            _ => head.len() + 32,
        };
        let mut data =
            Vec::with_capacity(16 + effect.len() + answers.iter().map(bytes).sum::<usize>());
        write_time(&mut data, time_ms);
        data.put_slice(BATCH_MARK);
        let has_woken = answers.iter().any(|(head, it)| *head == WAKE && it.is_evaluated());
        data.put_u8(has_woken.into());
        write_bytes(&mut data, effect);
        for (head, answer) in answers {
            data.put_slice(head);
            write_answer(&mut data, answer);
        }
        data.into()
    }

    /// The batch in an entry's data, if it has one. Its requests are not read yet.
    pub fn of(data: &'a [u8]) -> Option<BatchEntry<'a>> {
        let (time_ms, data) = split_time(data);
        let data = data.strip_prefix(BATCH_MARK)?;
        let has_woken = *data.first()? == 1;
        let mut at = 1;
        let effect = read_bytes(data, &mut at)?;
        Some(BatchEntry { time_ms, has_woken, effect, requests: &data[at..] })
    }

    /// Ends early if the entry is not [whole](BatchEntry::is_whole).
    pub fn requests(&self) -> impl Iterator<Item = AnsweredRequest<'a>> + use<'a> {
        let mut rest = self.requests;
        (1..).map_while(move |position| read_request(&mut rest, position))
    }

    pub fn is_whole(&self) -> bool {
        let mut rest = self.requests;
        while read_request(&mut rest, 0).is_some() {}
        rest.is_empty()
    }
}

fn write_answer(data: &mut Vec<u8>, answer: &RequestAnswer<'_>) {
    match *answer {
        RequestAnswer::Result(result) => {
            data.put_u8(RESULT);
            write_bytes(data, result);
        }
        RequestAnswer::Refusal(message) => {
            data.put_u8(REFUSAL);
            write_bytes(data, message.as_bytes());
        }
        RequestAnswer::Rejection(code, message) => {
            data.put_u8(REJECTION);
            write_varint(data, code.number() as u64);
            write_bytes(data, message.as_bytes());
        }
        RequestAnswer::Repetition(KeyPlace { index, position }) => {
            data.put_u8(REPETITION);
            write_varint(data, index);
            write_varint(data, position.into());
        }
    }
}

/// Moves `rest` past the request, if that is whole.
fn read_request<'a>(rest: &mut &'a [u8], position: u32) -> Option<AnsweredRequest<'a>> {
    let data = *rest;
    let (id, head_bytes) = match ProposalId::read(data) {
        Some((id, head_bytes)) => (Some(id), head_bytes),
        None if data.starts_with(WAKE) => (None, WAKE.len()),
        None => return None,
    };
    let mut at = head_bytes + 1;
    let answer = match *data.get(head_bytes)? {
        RESULT => RequestAnswer::Result(read_bytes(data, &mut at)?),
        REFUSAL => RequestAnswer::Refusal(read_text(data, &mut at)?),
        REJECTION => {
            let code = Code::from_number(read_varint(data, &mut at)?.try_into().ok()?);
            RequestAnswer::Rejection(code.unwrap_or(Code::Internal), read_text(data, &mut at)?)
        }
        REPETITION => RequestAnswer::Repetition(KeyPlace {
            index: read_varint(data, &mut at)?,
            position: read_varint(data, &mut at)?.try_into().ok()?,
        }),
        _ => return None,
    };
    *rest = &data[at..];
    Some(AnsweredRequest { position, id, key: read_key(data), answer })
}

fn write_bytes(data: &mut Vec<u8>, bytes: &[u8]) {
    write_varint(data, bytes.len() as u64);
    data.put_slice(bytes);
}

fn read_bytes<'a>(data: &'a [u8], at: &mut usize) -> Option<&'a [u8]> {
    let length = usize::try_from(read_varint(data, at)?).ok()?;
    let bytes = data[*at..].get(..length)?;
    *at += length;
    Some(bytes)
}

fn read_text<'a>(data: &'a [u8], at: &mut usize) -> Option<&'a str> {
    str::from_utf8(read_bytes(data, at)?).ok()
}

#[cfg(test)]
mod tests {
    use super::super::entry::{EntryContent, entry_of};
    use super::*;

    const HEAD: &[u8] = &[1, 2, 3];
    const ANSWERS: [(&[u8], RequestAnswer<'_>); 5] = [
        (HEAD, RequestAnswer::Result(b"token")),
        (WAKE, RequestAnswer::Result(b"")),
        (HEAD, RequestAnswer::Refusal("sold out")),
        (HEAD, RequestAnswer::Rejection(Code::EvaluateFailed, "it failed")),
        (HEAD, RequestAnswer::Repetition(KeyPlace { index: 300, position: 2 })),
    ];

    #[test]
    fn a_batch_is_read_back_as_it_was_written() {
        let entry = entry_of(BatchEntry::encode(1_800_000_000_123, b"effect", &ANSWERS));
        let EntryContent::Batch(batch) = EntryContent::of(&entry) else { panic!("no batch") };
        assert_eq!((batch.time_ms, batch.effect), (1_800_000_000_123, &b"effect"[..]));
        assert!(batch.has_woken && batch.is_whole());
        let read = Vec::from_iter(batch.requests().map(|it| (it.id.is_none(), it.answer)));
        assert_eq!(read, ANSWERS.map(|(head, answer)| (head == WAKE, answer)));
    }

    #[test]
    fn a_batch_that_ends_within_a_request_is_not_whole() {
        let data = BatchEntry::encode(1, b"effect", &ANSWERS);
        let is_whole = |length: &usize| match EntryContent::of(&entry_of(data.slice(..*length))) {
            EntryContent::Batch(batch) => batch.is_whole(),
            _ => false,
        };
        assert_eq!((0..=data.len()).filter(is_whole).count(), ANSWERS.len() + 1);
    }
}
