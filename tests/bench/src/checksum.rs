//! The Rust member of the benchmark that compares languages: see tests/conformance/PROTOCOL.md. Its
//! state machine reads every byte of every payload.

use bytes::Bytes;
use libraft::machine::{AppliedEntry, MachineResult, SnapshotReader, SnapshotWriter, StateMachine};
use std::io::Read as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use crate::Outcome;

pub fn run_member(arguments: &[String]) -> Outcome<()> {
    let totals = Arc::<Totals>::default();
    let machine = Checksum { totals: totals.clone() };
    raftctl::bench::member::serve(arguments, machine.into(), |command| {
        let crc = totals.crc.load(Ordering::Relaxed);
        (command == "state").then(|| format!("{} {crc}", totals.count.load(Ordering::Relaxed)))
    })
}

/// Counts the entries and computes a checksum over their bytes. The result of an entry is both.
struct Checksum {
    totals: Arc<Totals>,
}

/// What the state machine has applied so far. Other threads may read it.
#[derive(Default)]
struct Totals {
    count: AtomicU64,
    /// The CRC-32 of all payloads, one after the other.
    crc: AtomicU32,
}

impl StateMachine for Checksum {
    fn quick(&self) -> bool {
        true
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let mut count = self.totals.count.load(Ordering::Relaxed);
        let mut crc = self.totals.crc.load(Ordering::Relaxed);
        let mut flat = Vec::with_capacity(entries.len() * 8);
        for entry in entries {
            count += 1;
            crc = crc32(crc, &entry.data);
            flat.extend((count as u32).to_le_bytes());
            flat.extend(crc.to_le_bytes());
        }
        self.totals.count.store(count, Ordering::Relaxed);
        self.totals.crc.store(crc, Ordering::Relaxed);
        let flat = Bytes::from(flat);
        let results = (0..entries.len()).map(|at| flat.slice(at * 8..at * 8 + 8));
        Ok(results.collect())
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        let count = self.totals.count.load(Ordering::Relaxed).to_le_bytes();
        let crc = self.totals.crc.load(Ordering::Relaxed).to_le_bytes();
        let saved = writer.write_all(&count).and_then(|()| writer.write_all(&crc));
        Ok(saved?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let mut count = [0; 8];
        let mut crc = [0; 4];
        let read = reader.read_exact(&mut count).and_then(|()| reader.read_exact(&mut crc));
        self.totals.count.store(u64::from_le_bytes(count), Ordering::Relaxed);
        self.totals.crc.store(u32::from_le_bytes(crc), Ordering::Relaxed);
        Ok(read?)
    }
}

/// Continues a CRC-32 (zlib's) with more bytes, eight at a time. The C and C++ members use the same
/// tables, so that the benchmark compares the language boundary and not the checksum.
fn crc32(crc: u32, bytes: &[u8]) -> u32 {
    let mut crc = !crc;
    let (chunks, rest) = bytes.as_chunks::<8>();
    for chunk in chunks {
        let low = crc ^ u32::from_le_bytes([chunk[0], chunk[1], chunk[2], chunk[3]]);
        crc = TABLES[7][(low & 0xff) as usize]
            ^ TABLES[6][(low >> 8 & 0xff) as usize]
            ^ TABLES[5][(low >> 16 & 0xff) as usize]
            ^ TABLES[4][(low >> 24) as usize]
            ^ TABLES[3][chunk[4] as usize]
            ^ TABLES[2][chunk[5] as usize]
            ^ TABLES[1][chunk[6] as usize]
            ^ TABLES[0][chunk[7] as usize];
    }
    for byte in rest {
        crc = crc >> 8 ^ TABLES[0][((crc ^ u32::from(*byte)) & 0xff) as usize];
    }
    !crc
}

static TABLES: [[u32; 256]; 8] = tables();

const fn tables() -> [[u32; 256]; 8] {
    let mut tables = [[0; 256]; 8];
    let mut byte = 0;
    while byte < 256 {
        let mut crc = byte as u32;
        let mut bit = 0;
        while bit < 8 {
            crc = if crc & 1 == 1 { crc >> 1 ^ 0xedb8_8320 } else { crc >> 1 };
            bit += 1;
        }
        tables[0][byte] = crc;
        byte += 1;
    }
    let mut table = 1;
    while table < 8 {
        let mut byte = 0;
        while byte < 256 {
            let before: u32 = tables[table - 1][byte];
            tables[table][byte] = before >> 8 ^ tables[0][(before & 0xff) as usize];
            byte += 1;
        }
        table += 1;
    }
    tables
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_is_zlibs_whole_and_in_parts() {
        assert_eq!(crc32(0, b"123456789"), 0xcbf4_3926);
        let text = b"eight bytes at a time, and some behind them";
        for cut in 0..text.len() {
            assert_eq!(crc32(crc32(0, &text[..cut]), &text[cut..]), crc32(0, text));
        }
    }
}
