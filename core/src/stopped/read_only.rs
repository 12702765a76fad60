//! Inspects the directory of a stopped node without writing to it: it may be the last copy, on a
//! disk that is failing or mounted read-only.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use super::inventory::Inventory;
use super::node::{StoppedGroup, StoppedNode, open_directory, program_store};
use crate::directory::{Access, DirectoryIdentity, Mark};
use crate::disk::open_regular;
use crate::log::{CheckpointPlace, SLED_FOLDER};
use crate::options::NodeOptions;
use crate::os::file::private_folders;
use crate::os::process::with_signals_blocked;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;

/// The directory of a stopped node, open for reading. No node can open it meanwhile, but other
/// inspections can.
///
/// It shows what the node would find at its next start. sled cannot read a database without writing
/// to it, so that part of the log is copied to the system's temporary directory (`TMPDIR`). The
/// copy is deleted on drop.
pub struct ReadOnlyNode {
    node: StoppedNode,
    /// Deleted after sled has closed it. `None` if the program has a store of its own.
    copy: Option<SledCopy>,
}

impl ReadOnlyNode {
    /// **Errors**: as [`StoppedNode::open`]; `NoSpace` if the copy does not fit into the
    /// temporary directory.
    pub fn open(options: &NodeOptions) -> Result<ReadOnlyNode> {
        let directory = open_directory(Access::Read, options)?;
        if let Some(store) = program_store(options, &directory) {
            let node = StoppedNode::load(directory, CheckpointPlace::ProgramReadOnly(store))?;
            return Ok(ReadOnlyNode { node, copy: None });
        }
        let copy = SledCopy::of(directory.log_directory().join(SLED_FOLDER))?;
        let node = StoppedNode::load(directory, CheckpointPlace::Sled(copy.path.clone()));
        let node = node.map_err(|error| copy.blame_original(error))?;
        Ok(ReadOnlyNode { node, copy: Some(copy) })
    }

    pub fn identity(&self) -> &DirectoryIdentity {
        self.node.identity()
    }

    /// See [`StoppedNode::mark`].
    pub fn mark(&self) -> Result<Option<Mark>> {
        self.node.mark()
    }

    pub fn groups(&self) -> Result<Vec<StoppedGroup>> {
        self.node.groups()
    }

    /// See [`StoppedNode::undeleted_states`].
    pub fn undeleted_states(&self) -> Vec<GroupId> {
        self.node.undeleted_states()
    }

    /// See [`StoppedNode::inventory`].
    pub fn inventory(&self) -> Result<Inventory> {
        let inventory = self.node.inventory();
        let Some(copy) = &self.copy else { return inventory };
        inventory.map_err(|error| copy.blame_original(error))
    }

    /// See [`StoppedNode::verify`].
    pub fn verify(&self, progress: &mut dyn FnMut(u64)) -> Vec<Error> {
        let damage = self.node.verify(progress);
        let Some(copy) = &self.copy else { return damage };
        damage.into_iter().map(|error| copy.blame_original(error)).collect()
    }
}

/// A copy of sled's folder, accessible only to this user. Deleted on drop.
struct SledCopy {
    original: PathBuf,
    path: PathBuf,
}

impl SledCopy {
    fn of(original: PathBuf) -> Result<SledCopy> {
        #[allow(clippy::disallowed_methods)] // Other users must not guess the name.
        let number = getrandom::u64().map_err(|error| {
            Error::rejected(Code::Io, format!("the system gave no random numbers: {error}"))
        })?;
        let path = std::env::temp_dir().join(format!("libraft-inspection-{number:016x}"));
        let failed = |error| {
            let mut error =
                Error::from_io(&format!("copy {} to", original.display()), path.display(), &error);
            error.message += ". TMPDIR says where the copy is made";
            error
        };
        private_folders().create(&path).map_err(failed)?;
        let copy = SledCopy { original: original.clone(), path: path.clone() };
        // If the folder is missing, log recovery determines whether it was needed.
        if original.try_exists().map_err(failed)? {
            copy_folder(&original, &path).map_err(failed)?;
        }
        Ok(copy)
    }

    /// Rewrites a corruption error to name the node's file instead of its copy.
    fn blame_original(&self, error: Error) -> Error {
        if error.code != Code::Corrupted {
            return error;
        }
        let copy = self.path.to_string_lossy();
        let original = self.original.to_string_lossy();
        Error { message: error.message.replace(&*copy, &original), ..error }
    }
}

impl Drop for SledCopy {
    fn drop(&mut self) {
        // `drop` cannot report an error, and the system cleans its temporary directory.
        let _ = fs::remove_dir_all(&self.path);
    }
}

fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            fs::create_dir(&target)?;
            copy_folder(&entry.path(), &target)?;
        } else {
            let mut source = open_regular(OpenOptions::new().read(true), &entry.path())?;
            with_signals_blocked(|| io::copy(&mut source, &mut File::create_new(target)?))?;
        }
    }
    Ok(())
}
