//! The results of the transactions that had an idempotency key.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{Bytes, Index};

const CHUNK_RECEIPTS: usize = 1024;
/// What a receipt costs besides its result. It decides results, so it is part of the format.
const OVERHEAD_BYTES: u64 = 160;
/// One command forgets at most this many keys, so that it does not delay the next for long.
const EXPIRED_MAX: usize = 8192;

/// The first 128 bits of a BLAKE3 hash.
pub(super) type Digest = [u8; 16];

pub(super) fn digest(bytes: &[u8]) -> Digest {
    let mut digest = Digest::default();
    digest.copy_from_slice(&blake3::hash(bytes).as_bytes()[..size_of::<Digest>()]);
    digest
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct TxnReceipt {
    /// That of the transaction's entry.
    pub index: Index,
    pub key: Digest,
    pub txn: Digest,
    pub result: Bytes,
}

/// In the order of their indexes. A clone shares the chunks, so a snapshot is prepared quickly.
#[derive(Clone, Default)]
pub(super) struct TxnReceipts {
    /// None is empty.
    chunks: VecDeque<Arc<Vec<TxnReceipt>>>,
    /// The index of the newest receipt that has expired.
    pub expired_through: Index,
}

#[derive(Default)]
pub(in crate::store) struct IdempotencyTable {
    receipts: TxnReceipts,
    indexes: BTreeMap<Digest, Index>,
    bytes: u64,
}

impl TxnReceipt {
    pub fn cost_bytes(&self) -> u64 {
        OVERHEAD_BYTES + self.result.len() as u64
    }
}

impl TxnReceipts {
    pub fn iter(&self) -> impl Iterator<Item = &TxnReceipt> {
        self.chunks.iter().flat_map(|chunk| chunk.iter())
    }

    pub fn after(&self, index: Index) -> impl Iterator<Item = &TxnReceipt> {
        let first = self.chunks.partition_point(|chunk| chunk[chunk.len() - 1].index <= index);
        let receipts = self.chunks.range(first..).flat_map(|chunk| chunk.iter());
        receipts.skip_while(move |receipt| receipt.index <= index)
    }

    fn at(&self, index: Index) -> Option<&TxnReceipt> {
        let later = self.chunks.partition_point(|chunk| chunk[0].index <= index);
        let chunk = &self.chunks[later.checked_sub(1)?];
        chunk.binary_search_by_key(&index, |receipt| receipt.index).ok().map(|found| &chunk[found])
    }
}

impl IdempotencyTable {
    pub(super) fn new(expired_through: Index) -> IdempotencyTable {
        let receipts = TxnReceipts { expired_through, ..TxnReceipts::default() };
        IdempotencyTable { receipts, ..IdempotencyTable::default() }
    }

    pub fn count(&self) -> u64 {
        self.indexes.len() as u64
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    pub fn oldest_index(&self) -> Option<Index> {
        self.receipts.iter().next().map(|receipt| receipt.index)
    }

    pub(super) fn receipts(&self) -> &TxnReceipts {
        &self.receipts
    }

    pub(super) fn find(&self, key: &Digest) -> Option<&TxnReceipt> {
        self.receipts.at(*self.indexes.get(key)?)
    }

    pub(super) fn record(&mut self, receipt: TxnReceipt) {
        self.bytes += receipt.cost_bytes();
        self.indexes.insert(receipt.key, receipt.index);
        match self.receipts.chunks.back_mut().filter(|last| last.len() < CHUNK_RECEIPTS) {
            Some(last) => Arc::make_mut(last).push(receipt),
            None => self.receipts.chunks.push_back(Arc::new(vec![receipt])),
        }
    }

    pub(super) fn expire_through(&mut self, index: Index) {
        let mut expired_through = self.receipts.expired_through;
        for receipt in self.receipts.iter().take_while(|old| old.index <= index).take(EXPIRED_MAX) {
            self.bytes -= receipt.cost_bytes();
            self.indexes.remove(&receipt.key);
            expired_through = receipt.index;
        }
        self.receipts.expired_through = expired_through;
        let chunks = &mut self.receipts.chunks;
        chunks.drain(
            ..chunks.partition_point(|chunk| chunk[chunk.len() - 1].index <= expired_through),
        );
        if let Some(first) = chunks.front_mut().filter(|first| first[0].index <= expired_through) {
            Arc::make_mut(first).retain(|receipt| receipt.index > expired_through);
        }
    }
}
