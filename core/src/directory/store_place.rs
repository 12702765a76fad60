//! Records whether the node's catalog has a `store_directory`. The record is the name of an empty
//! file, which also fits on a full disk.

use std::path::Path;

use crate::disk::{Disk, OpenMode};
use crate::types::error::{Error, Result};

/// Where a catalog keeps its stores on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StorePlace {
    Disk,
    Memory,
}

impl StorePlace {
    /// `None` if the data directory at the root of `data` has no record.
    pub(crate) fn find(data: &dyn Disk) -> Result<Option<StorePlace>> {
        for place in [StorePlace::Disk, StorePlace::Memory] {
            let failed = |error| Error::from_io("read", data.display(place.file()), &error);
            if data.exists(place.file()).map_err(failed)? {
                return Ok(Some(place));
            }
        }
        Ok(None)
    }

    /// Durably records a new place. `Disk` overrides `Memory`.
    pub(crate) fn store(self, data: &dyn Disk) -> Result<()> {
        let failed = |error| Error::from_io("write", data.display(self.file()), &error);
        data.open(self.file(), OpenMode::CreateNew).map_err(failed)?;
        data.sync_dir(Path::new("")).map_err(failed)
    }

    fn file(self) -> &'static Path {
        Path::new(match self {
            StorePlace::Disk => "stores-on-disk",
            StorePlace::Memory => "stores-in-memory",
        })
    }
}
