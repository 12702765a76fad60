//! Backups: create, find, list, remove and prune them.

use std::ffi::{c_char, c_void, CString};

use bytes::Bytes;
use libraft::{backup, Backup, Code, Completion, Error};

use crate::boundary::{self, Out, SizeFirst};
use crate::callback;
use crate::completion::{libraft_completer, Destination};
use crate::error::libraft_error;
use crate::group::libraft_group;
use crate::handle;
use crate::storage::{self, libraft_storage};
use crate::wait;

/// A backup of a group. Begin with libraft_backup_init.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_backup {
    /// The size of this struct in bytes; set by libraft_backup_init.
    pub size: usize,
    /// The group's id.
    pub group_id: u64,
    /// The index of the last entry that the state includes.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The length of the state in bytes.
    pub bytes: u64,
    /// How many bytes of the state were written to the archive, because it did not have them yet.
    pub written_bytes: u64,
}

// SAFETY: integers only, the size first.
unsafe impl SizeFirst for libraft_backup {
    const NAME: &'static str = "libraft_backup";
    const FIRST_SIZE: usize = 48;
}

impl From<&Backup> for libraft_backup {
    fn from(backup: &Backup) -> libraft_backup {
        libraft_backup {
            size: size_of::<libraft_backup>(),
            group_id: backup.group_id,
            index: backup.index,
            term: backup.term,
            bytes: backup.bytes,
            written_bytes: backup.written_bytes,
        }
    }
}

/// The result of a completion is bytes. Here they are those of the struct.
impl AsRef<[u8]> for libraft_backup {
    fn as_ref(&self) -> &[u8] {
        // SAFETY: the struct has no padding, so all of its bytes have values.
        unsafe {
            std::slice::from_raw_parts((&raw const *self).cast(), size_of::<libraft_backup>())
        }
    }
}

/// Fills a struct with zeros. Do not call this function directly: libraft_backup_init calls it with
/// the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_backup_init_sized(
    backup: *mut libraft_backup,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(backup, size) }
}

/// Backs up the state of this replica to `archive` while the group keeps running. Any replica will
/// do: the leader, a follower or a learner. Only the parts of the state that the archive lacks are
/// written. An archive may hold backups of many groups.
///
/// The call completes when the backup is durable. The `result` of the completion is a
/// libraft_backup. If nothing was applied since the last backup, it is that one, with 0 as
/// `written_bytes`.
///
/// **Threads**: any thread; never blocks. The completion is delivered on the node's completion
/// thread, even if the completer is quick.
/// **Ownership**: the library keeps what it needs of `archive`. The call completes once, possibly
/// before this function returns.
/// **Errors**: if this function fails, the call does not complete. It fails with LIBRAFT_ERR_BUSY,
/// LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the error that stopped the group,
/// LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE or
/// LIBRAFT_ERR_FORKED. The completion may carry the errors of libraft_group_read_index, because the
/// backup includes every entry that was committed before the call; LIBRAFT_ERR_BUSY if the log of
/// this replica ends before the newest backup; LIBRAFT_ERR_SAVE_FAILED; and what the callbacks of
/// the archive return.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_backup(
    group: *mut libraft_group,
    archive: *const libraft_storage,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            let archive = storage::get(archive)?;
            let destination = Destination::read(completer, user_data, 1)?;
            group.group.backup(archive).on_complete(move |result| {
                destination.deliver(result.as_ref().map(completion).map_err(Error::clone))
            })
        })
    }
}

fn completion(backup: &Backup) -> Completion {
    let result = Bytes::from_owner(libraft_backup::from(backup));
    Completion { index: backup.index, term: backup.term, result }
}

/// Like libraft_group_backup, but waits until the backup is durable. `backup` may be NULL.
///
/// **Threads**: any thread, but not in a callback. Blocks for as long as the state machine takes to
/// save, and the archive to write.
/// **Ownership**: the caller owns the struct.
/// **Errors**: as libraft_group_backup and its completion; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_backup_wait(
    group: *mut libraft_group,
    archive: *const libraft_storage,
    backup: *mut libraft_backup,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = handle::get(group)?;
            let archive = storage::get(archive)?;
            if !backup.is_null() {
                boundary::check_sized(backup)?;
            }
            let made = wait::until_done("libraft_group_backup_wait", group.group.backup(archive))?;
            if backup.is_null() {
                return Ok(());
            }
            boundary::write_sized(backup, &libraft_backup::from(&made))
        })
    }
}

/// Finds the newest backup of a group whose index is below `before_index`; 0 means no limit. Only
/// the formation that was backed up last counts: libraft_backup_list has all. This needs no node.
///
/// If `verify` is 1, this reads all of the backup, and checks each part of it. Otherwise pass 0.
///
/// **Threads**: any thread, but not in a callback. Blocks while the archive is read.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_NOT_FOUND if there is no such backup; LIBRAFT_ERR_CORRUPTED, whose
/// message names the damaged object; LIBRAFT_ERR_NEWER_FORMAT; LIBRAFT_ERR_INVALID_ARGUMENT, also
/// if several clusters have backups of such a group in the archive; LIBRAFT_ERR_INVALID_SIZE,
/// LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_FORKED, and what the
/// callbacks of the archive return.
#[no_mangle]
pub unsafe extern "C" fn libraft_backup_find(
    archive: *const libraft_storage,
    group_id: u64,
    before_index: u64,
    verify: i32,
    backup: *mut libraft_backup,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let archive = storage::get(archive)?;
            let verify = boundary::flag(verify, "verify")?;
            boundary::check_sized(backup)?;
            callback::refuse_to_block("libraft_backup_find")?;
            let found = backup::find(&*archive, group_id, before_index, verify)?;
            let found = found.ok_or_else(|| {
                let limit = match before_index {
                    0 => String::new(),
                    index => format!(" before index {index}"),
                };
                let message = format!("the archive has no backup of group {group_id}{limit}");
                Error::rejected(Code::NotFound, message)
            })?;
            boundary::write_sized(backup, &libraft_backup::from(&found))
        })
    }
}

/// Removes the backup of a group at `index`. It is not an error if there is none. The parts of its
/// state stay in the archive, since other backups may use them.
///
/// **Threads**: any thread, but not in a callback. Blocks until the removal is durable.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_backup_find, except LIBRAFT_ERR_NOT_FOUND;
/// LIBRAFT_ERR_INVALID_ARGUMENT if several formations of the group have a backup at `index`.
#[no_mangle]
pub unsafe extern "C" fn libraft_backup_remove(
    archive: *const libraft_storage,
    group_id: u64,
    index: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let archive = storage::get(archive)?;
            callback::refuse_to_block("libraft_backup_remove")?;
            backup::remove(&*archive, group_id, index)
        })
    }
}

/// A backup and its origin. Later versions may add fields at the end.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_archived_backup {
    /// The name of the cluster. Ends with a NUL.
    pub cluster: *const c_char,
    /// Identifies the formation of the group.
    pub formation: [u8; 16],
    /// When it was created, in seconds since the Unix epoch; 0 if unknown.
    pub made_at_seconds: u64,
    /// Its group, index and size.
    pub backup: *const libraft_backup,
}

/// Receives an item of libraft_backup_list: either a `backup`, or the `problem` of a manifest that
/// cannot be read. The other one is NULL. Both are valid only during the call.
pub type libraft_backup_list_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        backup: *const libraft_archived_backup,
        problem: *const c_char,
    ),
>;

/// Lists all backups in an archive, of all formations, by group and oldest first. A manifest that
/// is damaged or renamed does not hide the others. This needs no node.
///
/// **Threads**: any thread, but not in a callback. Blocks while the manifests are read, and then
/// calls `each` on this thread.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE,
/// LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_FORKED, and what the callbacks of the archive return.
#[no_mangle]
pub unsafe extern "C" fn libraft_backup_list(
    archive: *const libraft_storage,
    each: libraft_backup_list_callback,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    let text = |text: &str| CString::new(text.replace('\0', " ")).unwrap_or_default();
    // SAFETY: `error` is as the crate's contract says. The program declared `each` for
    // `user_data`, and its other arguments outlive the call.
    unsafe {
        boundary::call(error, || {
            let archive = storage::get(archive)?;
            let each = each.ok_or_else(|| boundary::invalid("`each` is NULL"))?;
            callback::refuse_to_block("libraft_backup_list")?;
            for item in backup::list(&*archive)? {
                match item {
                    Ok(item) => {
                        let (cluster, backup) = (text(&item.cluster), (&item.backup).into());
                        let archived = libraft_archived_backup {
                            cluster: cluster.as_ptr(),
                            formation: item.formation.0,
                            made_at_seconds: item.made_at_seconds,
                            backup: &raw const backup,
                        };
                        callback::run(|| each(user_data, &raw const archived, std::ptr::null()));
                    }
                    Err(problem) => {
                        let problem = text(&problem.message);
                        callback::run(|| each(user_data, std::ptr::null(), problem.as_ptr()));
                    }
                }
            }
            Ok(())
        })
    }
}

/// Frees the space of removed and failed backups, and stores the number of blocks that it has
/// removed in `*removed_count`, which may be NULL. It is safe to interrupt. This needs no node.
///
/// **Threads**: any thread, but not in a callback. Blocks until the removals are durable.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_BUSY if a backup or a scheduled prune of this archive is in progress;
/// LIBRAFT_ERR_CORRUPTED or LIBRAFT_ERR_NEWER_FORMAT if a manifest cannot be read; as
/// libraft_backup_list.
#[no_mangle]
pub unsafe extern "C" fn libraft_backup_prune(
    archive: *const libraft_storage,
    removed_count: *mut u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let archive = storage::get(archive)?;
            let removed_count = Out::optional(removed_count, "removed_count")?;
            callback::refuse_to_block("libraft_backup_prune")?;
            removed_count.set(backup::prune(&*archive, &mut |_, _| ())?);
            Ok(())
        })
    }
}
