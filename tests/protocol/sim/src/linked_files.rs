//! The padding of an on-disk state is a folder. The state machine links its files in a restore, and
//! ruins them at its next `apply`, so that any later use of them as a snapshot is noticed.

use std::io::{self, Read};
use std::path::PathBuf;

use libraft::internals::disk::{Disk, MemoryDisk, OpenMode};
use libraft::internals::ids::GroupId;
use libraft::machine::SnapshotReader;

use crate::hub::NodeRun;

const MAGIC: &[u8] = b"lrfold\0\x01";
/// Enough to be stored as a file. The last one may be too short for that.
const FILE_BYTES: usize = 24 << 10;
/// The kind, the length of the name, a name of one byte, and the length of the content.
const HEAD_BYTES: usize = 12;

/// What `write_folder` would write for files with this content.
pub fn as_folder(content: &[u8]) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    for (name, file) in (b'a'..).zip(content.chunks(FILE_BYTES)) {
        bytes.extend([2, 1, 0, name]);
        bytes.extend((file.len() as u64).to_le_bytes());
        bytes.extend(file);
    }
    bytes.push(0);
    bytes
}

/// The files of one state machine, on the disk of its node.
pub struct LinkedFiles {
    disk: MemoryDisk,
    folder: PathBuf,
    may_have_files: bool,
}

impl LinkedFiles {
    pub fn new(disk: &MemoryDisk, group_id: GroupId) -> LinkedFiles {
        let folder = PathBuf::from(format!("linked-{group_id}"));
        LinkedFiles { disk: disk.clone(), folder, may_have_files: true }
    }

    /// Appends the stream to `bytes`, up to the end of its folder.
    pub fn read(
        &mut self,
        run: &NodeRun,
        reader: &mut SnapshotReader,
        bytes: &mut Vec<u8>,
    ) -> io::Result<()> {
        let take = |reader: &mut SnapshotReader, count: usize, bytes: &mut Vec<u8>| {
            reader.take(count as u64).read_to_end(bytes)
        };
        while !bytes.ends_with(MAGIC) && take(reader, 1, bytes)? > 0 {}
        while take(reader, 1, bytes)? > 0 && bytes.ends_with(&[2]) {
            take(reader, HEAD_BYTES - 1, bytes)?;
            let length = bytes.last_chunk().map_or(0, |length| u64::from_le_bytes(*length));
            let path = self.folder.join(format!("{}-{}", run.hub.core().now, bytes.len()));
            self.may_have_files = true;
            if self.disk.create_dir(&self.folder).is_err() || !reader.link(length, &path) {
                take(reader, length as usize, bytes)?;
                continue;
            }
            run.hub.count("files linked");
            let file = self.disk.open(&path, OpenMode::Read)?;
            let mut content = vec![0; file.len()? as usize];
            file.read_at(&mut content, 0)?;
            bytes.extend(content);
        }
        Ok(())
    }

    /// Overwrites the files and deletes them, as far as the disk works.
    pub fn ruin(&mut self) {
        if !std::mem::take(&mut self.may_have_files) {
            return;
        }
        let Ok(names) = self.disk.list(&self.folder) else { return };
        for name in names {
            let path = self.folder.join(name);
            if let Ok(file) = self.disk.open(&path, OpenMode::ReadWrite) {
                let _ = file.write_at(b"ruined", 0).and_then(|()| file.sync());
            }
            let _ = self.disk.delete(&path);
        }
        let _ = self.disk.sync_dir(&self.folder);
    }
}
