//! Large frames that arrive in parts.
//!
//! The parts of a frame are the bodies of successive [`FrameKind::Part`] frames. Other frames may
//! be interleaved with them. The first part begins with the large frame's header, which contains
//! its length.

use bytes::BytesMut;

use super::WireError;
use super::frame::{FrameKind, HEADER_BYTES, WireFrame, check_body, position_in, read_header};

/// Reassembles large frames, one at a time.
#[derive(Default)]
pub struct PartReader {
    /// The bytes received so far, including the header.
    buffer: BytesMut,
    frame_bytes: usize,
}

impl PartReader {
    /// Adds a part, and returns the frame if that was the last. After an error the connection must
    /// be closed.
    pub fn add(
        &mut self,
        part: &[u8],
        body_bytes_max: usize,
    ) -> Result<Option<WireFrame>, WireError> {
        if self.buffer.is_empty() {
            let header = part.first_chunk::<HEADER_BYTES>();
            let header = header.ok_or(WireError::new("a first part without a header"))?;
            let (kind, length) = read_header(header)?;
            if kind != FrameKind::Messages || length > body_bytes_max {
                return Err(format!("a {kind:?} frame of {length} bytes in parts").into());
            }
            self.frame_bytes = HEADER_BYTES + length;
        }
        if part.is_empty() || self.buffer.len() + part.len() > self.frame_bytes {
            return Err(WireError::new("the parts of a frame are not as long as the frame"));
        }
        self.buffer.extend_from_slice(part);
        if self.buffer.len() < self.frame_bytes {
            return Ok(None);
        }
        let held_bytes = self.buffer.capacity();
        let whole = std::mem::take(&mut self.buffer).freeze();
        let header = whole.first_chunk::<HEADER_BYTES>();
        let header = header.ok_or(WireError::new("a frame without a header"))?;
        check_body(header, &whole[HEADER_BYTES..])?;
        let position = position_in(header);
        let body = whole.slice(HEADER_BYTES..);
        Ok(Some(WireFrame { kind: FrameKind::Messages, position, body, held_bytes }))
    }

    /// Memory held by the incomplete frame.
    pub fn held_bytes(&self) -> usize {
        self.buffer.capacity()
    }
}

#[cfg(test)]
mod tests {
    use super::super::frame::encode;
    use super::*;

    #[test]
    fn a_frame_is_put_together_however_it_was_cut() {
        let body: Vec<u8> = (0..10_000).map(|i| (i * 7) as u8).collect();
        let whole = encode(FrameKind::Messages, &body);
        let mut reader = PartReader::default();
        for size in [HEADER_BYTES, 100, 9_999, whole.len()] {
            let mut parts = whole.chunks(size).peekable();
            while let Some(part) = parts.next() {
                let frame = reader.add(part, body.len()).unwrap();
                assert_eq!(frame.is_some(), parts.peek().is_none());
                if let Some(frame) = frame {
                    assert!(frame.body[..] == body[..] && frame.kind == FrameKind::Messages);
                }
            }
            assert_eq!(reader.held_bytes(), 0);
        }
    }

    #[test]
    fn parts_that_lie_are_refused() {
        let frame = |kind, bytes| encode(kind, &vec![1; bytes]);
        let good = frame(FrameKind::Messages, 100);
        let mut damaged = good.clone();
        damaged[50] ^= 1;
        let too_long = [&good[..], &[0]].concat();
        for bad in [
            &good[..HEADER_BYTES - 1],
            &[],
            &frame(FrameKind::Messages, 1001),
            &frame(FrameKind::Hello, 100),
            &frame(FrameKind::Part, 100),
            &damaged,
            &too_long,
        ] {
            assert!(PartReader::default().add(bad, 1000).is_err());
        }
        let mut reader = PartReader::default();
        assert!(reader.add(&good[..50], 1000).unwrap().is_none());
        assert!(reader.add(&[], 1000).is_err(), "parts without an end");
    }
}
