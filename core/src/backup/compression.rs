//! Compresses the blocks of a backup on other threads, while the backup's thread does the I/O.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

use crate::os::memory::Buffer;
use crate::snapshot::block::BlockHash;
use crate::snapshot::compression::compress;

/// A smaller block is not worth a thread.
pub(super) const BLOCK_BYTES_MIN: usize = 256 << 10;
/// The queue is full beyond this, and holds at most one block more.
const QUEUED_BYTES_MAX: usize = 8 << 20;

/// Runs work on another thread: soon, late or never.
pub(crate) type Helper = Box<dyn Fn(Box<dyn FnOnce() + Send>) + Send>;

/// A block is compressed once, by a helper or by the first thread that needs its object.
pub(super) struct CompressionQueue {
    helper: Helper,
    blocks: VecDeque<Arc<QueuedBlock>>,
}

pub(super) struct QueuedBlock {
    pub hash: BlockHash,
    content: Buffer,
    frame: OnceLock<Option<Buffer>>,
}

impl QueuedBlock {
    /// The block in its shorter form. Blocks while a helper compresses it.
    pub fn object(&self) -> &[u8] {
        self.frame.get_or_init(|| compress(&self.content)).as_ref().unwrap_or(&self.content)
    }
}

impl CompressionQueue {
    pub fn new(helper: Helper) -> CompressionQueue {
        CompressionQueue { helper, blocks: VecDeque::new() }
    }

    pub fn push(&mut self, hash: BlockHash, bytes: &[u8]) {
        let mut content = Buffer::default();
        content.grow_to(bytes.len());
        content.extend_from_slice(bytes);
        let block = Arc::new(QueuedBlock { hash, content, frame: OnceLock::new() });
        // A helper that is late keeps no block in memory.
        let unless_stored = Arc::downgrade(&block);
        self.blocks.push_back(block);
        (self.helper)(Box::new(move || {
            if let Some(block) = unless_stored.upgrade() {
                block.object();
            }
        }));
    }

    pub fn is_full(&self) -> bool {
        self.blocks.iter().map(|block| block.content.len()).sum::<usize>() > QUEUED_BYTES_MAX
    }

    pub fn pop(&mut self) -> Option<Arc<QueuedBlock>> {
        self.blocks.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::snapshot::compression::unpack;

    #[test]
    fn each_block_has_its_object_whether_its_helper_has_run_or_not() {
        let helpers: [Helper; 2] = [Box::new(drop), Box::new(|work| work())];
        for mut queue in helpers.map(CompressionQueue::new) {
            let mut count = 0;
            while !queue.is_full() {
                let content = vec![count; 1 << 20];
                queue.push(BlockHash::of(&content), &content);
                count += 1;
            }
            assert_eq!(count, 9);
            for byte in 0..count {
                let block = queue.pop().unwrap();
                let mut object = Buffer::default();
                object.extend_from_slice(block.object());
                assert!(object.len() < 1000 && unpack(&mut object, &block.hash, 1 << 20));
                assert_eq!(object[0], byte);
            }
        }
    }
}
