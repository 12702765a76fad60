//! The factory of a catalog whose groups are all stores.

use super::group::CatalogGroup;
use crate::directory::StorePlace;
use crate::disk::FileSystem;
use crate::store::{NewMember, absolute, delete_file};
use crate::{Code, Error, GroupOptions, Machine, Node, Result};

/// A store whose `data` begins with this stays in memory.
const IN_MEMORY: &[u8] = b"memory";

pub struct StoreFactory {
    node: Node,
    /// Those of the catalog, without what the catalog decides on.
    options: GroupOptions,
}

impl StoreFactory {
    pub fn new(node: &Node, of_catalog: &GroupOptions) -> Result<StoreFactory> {
        of_catalog.check()?;
        let options = GroupOptions {
            initial_members: Vec::new(),
            backup_to: None,
            standby_after_ms: 0,
            store_directory: of_catalog.store_directory.clone().map(absolute).transpose()?,
            ..of_catalog.clone()
        };
        claim_place(node, &options)?;
        Ok(StoreFactory { node: Node::borrowed(node.handle().clone()), options })
    }

    /// Returns what starts the store's group, and what serves it from then on.
    pub fn start(&self, group: &CatalogGroup) -> Result<(GroupOptions, Machine, NewMember)> {
        let mut options = self.options_of(group);
        let (member, machine) = NewMember::of(&self.node, &mut options)?;
        Ok((options, machine, member))
    }

    /// Blocks.
    pub fn delete(&self, group: &CatalogGroup) -> Result<()> {
        delete_file(&self.node, &self.options_of(group))
    }

    fn options_of(&self, group: &CatalogGroup) -> GroupOptions {
        let mut options = GroupOptions { group_id: group.group_id, ..self.options.clone() };
        if group.data.starts_with(IN_MEMORY) {
            options.store_directory = None;
        }
        if let Some(directory) = &mut options.store_directory {
            directory.push(format!("{}-{}", group.group_id, group.generation));
        }
        options
    }
}

/// A node cannot drop `store_directory`, or add it once it has stores. One start with the wrong
/// options would create stores that the next cannot open, and leave the files of deleted ones.
fn claim_place(node: &Node, options: &GroupOptions) -> Result<()> {
    let node = node.handle();
    node.check_process()?;
    let data = FileSystem::new(node.options().directory.clone());
    let inventory = node.inventory();
    let recorded = StorePlace::find(&data)?;
    let has_stores = !inventory.left_by_catalog().is_empty();
    let known = match recorded {
        None if inventory.had_catalog_state_on_disk => Some(StorePlace::Disk),
        Some(StorePlace::Memory) if !has_stores => None,
        recorded => recorded,
    };
    let (place, advice) = match options.store_directory {
        Some(_) => (StorePlace::Disk, "in memory: start it without"),
        None => (StorePlace::Memory, "on disk: start it with"),
    };
    if known.is_some_and(|known| known != place) {
        let message = format!(
            "this node keeps the stores of its catalog {advice} `store_directory`. To change that, \
             empty one node at a time while the others serve, or restore the backups"
        );
        return Err(Error::rejected(Code::InvalidArgument, message));
    }
    // Stores in memory occur in both places, so without a record they leave the place open.
    let is_certain = known.is_some() || !has_stores;
    if recorded != Some(place) && is_certain { place.store(&data) } else { Ok(()) }
}
