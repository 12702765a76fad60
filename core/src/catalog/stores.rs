//! The factory of a catalog whose groups are all stores.

use super::group::CatalogGroup;
use crate::store::{NewMember, absolute, delete_file};
use crate::{GroupOptions, Machine, Node, Result};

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
