//! The compression of blocks, in storages, archives and transfers.
//!
//! A block is replaced by a Zstandard frame only if that is shorter. So a reader that knows the
//! block's length knows its form, whatever the options of either node.

use super::block::BlockHash;
use crate::os::memory::Buffer;

/// Zstandard's default, 3, is slower than a disk.
const LEVEL: i32 = 1;

/// Returns a frame that is shorter than `content`, if there is one.
pub(crate) fn compress(content: &[u8]) -> Option<Buffer> {
    let mut frame = Buffer::default();
    frame.grow_to(content.len().checked_sub(1)?);
    let bytes = zstd_safe::compress(&mut *frame, content, LEVEL).ok()?;
    (bytes < content.len()).then_some(frame)
}

/// Returns the content of a frame. `None` if it is damaged, or does not state a length between its
/// own and `bytes_max`. The output has that length and is also the window, so no frame can take
/// more memory.
pub(super) fn decompress(frame: &[u8], bytes_max: usize) -> Option<Buffer> {
    let bytes = usize::try_from(zstd_safe::get_frame_content_size(frame).ok()??).ok()?;
    if bytes <= frame.len() || bytes > bytes_max {
        return None;
    }
    let mut content = Buffer::default();
    content.grow_to(bytes);
    (zstd_safe::decompress(&mut *content, frame) == Ok(bytes)).then_some(content)
}

/// Replaces a stored object with the block that it holds in either form, of at most `bytes_max` if
/// it is compressed. Returns whether that has this hash.
pub(crate) fn unpack(object: &mut Buffer, hash: &BlockHash, bytes_max: u32) -> bool {
    match decompress(object, bytes_max as usize) {
        Some(content) if BlockHash::of(&content) == *hash => {
            *object = content;
            true
        }
        // A plain block may be a frame that the state machine has written.
        _ => BlockHash::of(object) == *hash,
    }
}

/// For the fuzzer: the length of what `decompress` returns.
#[cfg(feature = "internals")]
pub fn decompressed_bytes(frame: &[u8], bytes_max: usize) -> Option<usize> {
    decompress(frame, bytes_max).map(|content| content.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text() -> Vec<u8> {
        (0..300).flat_map(|row| format!("row {row} of a table;").into_bytes()).collect()
    }

    fn unpacked(object: &[u8], content: &[u8], bytes_max: usize) -> Option<Vec<u8>> {
        let mut buffer = Buffer::default();
        buffer.extend_from_slice(object);
        unpack(&mut buffer, &BlockHash::of(content), bytes_max as u32).then(|| buffer.to_vec())
    }

    #[test]
    fn only_what_gets_shorter_is_compressed() {
        let frame = compress(&text()).unwrap();
        assert!(frame.len() < text().len() / 4);
        let mut noise = vec![0; 5000];
        blake3::Hasher::new().finalize_xof().fill(&mut noise);
        for content in [&[][..], b"a", b"aaaaaaaa", &noise] {
            assert!(compress(content).is_none());
        }
    }

    #[test]
    fn a_block_is_read_in_either_form_even_if_it_is_a_frame_itself() {
        let text = text();
        let frame = compress(&text).unwrap().to_vec();
        assert_eq!(unpacked(&frame, &text, text.len()).unwrap(), text);
        assert_eq!(unpacked(&text, &text, text.len()).unwrap(), text);
        assert_eq!(unpacked(&frame, &frame, 1 << 20).unwrap(), frame);
    }

    #[test]
    fn a_damaged_frame_never_gives_other_content() {
        let text = text();
        let frame = compress(&text).unwrap().to_vec();
        for bit in 0..8 * frame.len() {
            let mut damaged = frame.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(unpacked(&damaged, &text, text.len()).is_none_or(|content| content == text));
            assert_eq!(unpacked(&frame[..bit / 8], &text, text.len()), None);
        }
    }

    #[test]
    fn a_bomb_is_refused_whatever_length_it_states() {
        // Runs of 128 KiB, in 4 bytes each, after a header with a window of 128 MiB.
        let bomb = |stated_bytes: Option<u64>, runs: usize| {
            let descriptor = if stated_bytes.is_some() { 0xc0 } else { 0 };
            let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, descriptor, 17 << 3];
            frame.extend(stated_bytes.iter().flat_map(|bytes| bytes.to_le_bytes()));
            frame.extend([2, 0, 0x10, 7].repeat(runs - 1));
            frame.extend([3, 0, 0x10, 7]);
            frame
        };
        let honest = bomb(Some(1 << 20), 8);
        assert_eq!(decompress(&honest, 1 << 20).unwrap().capacity(), 1 << 20);
        assert!(decompress(&honest, (1 << 20) - 1).is_none());
        assert!(decompress(&honest.repeat(2), 1 << 20).is_none());
        for stated_bytes in [None, Some(1 << 20), Some(1 << 34), Some(u64::MAX - 2)] {
            assert!(decompress(&bomb(stated_bytes, 1 << 17), 1 << 20).is_none());
        }
    }
}
