//! `libraft_experimental.h`: the catalog, effects, the checkpoint store, supplied connections,
//! file-system adaptors, stores on disk and stopped nodes.

mod checkpoint_store;
mod connector;
mod evaluation;
mod factory;
mod file_system;
mod generated;
mod stopped;

use std::ffi::c_char;

pub use self::{checkpoint_store::*, evaluation::*, factory::*, generated::*};
use crate::base::Extension;
use crate::base::{abandon, libraft_error, libraft_extension, libraft_group_options, libraft_node};
use crate::boundary::{self, Out};
use crate::handle;

/// The catalog of a cluster, on one node: see THE CATALOG.
pub struct libraft_catalog;

/// Starts the catalog on a node, and from then on the groups that it gives this node. Returns at
/// once, but the callbacks may run before that. A node has at most one catalog.
///
/// `options` are those of the catalog's own group, the same on all nodes: `initial_members` lists
/// its voters. Any other node waits until it is added to that group, usually as a learner.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_catalog_start(
    node: *mut libraft_node,
    options: *const libraft_group_options,
    factory: *const libraft_group_factory,
    catalog: *mut *mut libraft_catalog,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            // Before anything that can fail: `destroy` runs exactly once from here on.
            let factory = ForeignFactory::adopt(factory)?;
            let out = Out::required(catalog, "catalog")?;
            let options = boundary::read(options)?;
            let catalog = handle::get(node)?.start_catalog(options, factory)?;
            out.set(handle::insert(catalog.clone()).inspect_err(|_| abandon(&catalog.group()))?);
            Ok(())
        })
    }
}

/// Like libraft_catalog_start, for a catalog whose groups are all stores. Reach one by its group
/// id, with libraft_store_connect. A client key opens every store.
///
/// The stores get the catalog's `options`. If those have a store directory, each has a folder of
/// its own in that, unless its `data` begins with "memory".
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_catalog_start_stores(
    node: *mut libraft_node,
    options: *const libraft_group_options,
    catalog: *mut *mut libraft_catalog,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(catalog, "catalog")?;
            let catalog = handle::get(node)?.start_store_catalog(boundary::read(options)?)?;
            out.set(handle::insert(catalog.clone()).inspect_err(|_| abandon(&catalog.group()))?);
            Ok(())
        })
    }
}

/// Frees the handle of a catalog. The catalog runs until its group is stopped or the node closes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_catalog_free(catalog: *mut libraft_catalog) {
    handle::free(catalog, drop);
}

/// Creates the option `store_directory`: a store keeps its keys in a file in this directory,
/// instead of in memory. Pass it in `extensions` of libraft_group_options. A member that has joined
/// its group must be emptied before it adds or drops this option.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_directory_open(
    path: *const c_char,
    directory: *mut *mut libraft_extension,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(directory, "directory")?;
            let path = boundary::required_path(path, "`path`")?;
            out.set(handle::insert(Extension::StoreDirectory(path))?);
            Ok(())
        })
    }
}

/// Frees the handle of an extension. A node or a group that has it keeps using it.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_extension_free(extension: *mut libraft_extension) {
    handle::free(extension, drop);
}
