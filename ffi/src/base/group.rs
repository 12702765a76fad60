//! Groups: the functions that are not generated, among them the hot path.

use std::ffi::{c_char, c_void};

use libraft::{Change, ChangeKind, Error, Pending, ProposeOptions, Result};
use libraft_shared::calls;

use super::machine::{self, libraft_state_machine};
use super::submit::Submission;
use super::{Results, libraft_group_options, libraft_node};
use super::{libraft_call, libraft_call_options, libraft_error};
use crate::boundary::{self, Input, Out};
use crate::callback::UserPointer;
use crate::handle;

/// One Raft group on one node.
pub struct libraft_group;

/// Starts a group on a node, or resumes the group stored in the data directory. Returns at once.
/// libraft_group_wait_ready waits until it can serve calls, and reports what goes wrong meanwhile.
///
/// Fails with LIBRAFT_ERR_GROUP_EXISTS, LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT or
/// LIBRAFT_ERR_ADDRESS_INVALID.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_start(
    node: *mut libraft_node,
    options: *const libraft_group_options,
    machine: *const libraft_state_machine,
    group: *mut *mut libraft_group,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            // Before anything that can fail: `destroy` runs exactly once from here on.
            let machine = machine::adopt(machine)?;
            let out = Out::required(group, "group")?;
            let options = boundary::read(options)?;
            let machine = machine.into_machine(options.group_id)?;
            let group = handle::get(node)?.start_group(options, machine)?;
            out.set(handle::insert(group.clone()).inspect_err(|_| abandon(&group))?);
            Ok(())
        })
    }
}

/// Stops a group for which the program gets no handle.
pub fn abandon(group: &calls::Group) {
    drop(group.stop().on_complete(drop));
}

/// Frees a handle of a group. The group keeps running: libraft_node_group gives a new handle.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_free(group: *mut libraft_group) {
    handle::free(group, drop);
}

/// Proposes one entry, from any member. Completes when the entry is committed and this node's state
/// machine has applied it. A change of leader only delays that. `how` may give it an idempotency
/// key, or an expected term. Optional result: libraft_call_get_completion.
///
/// An entry that makes `apply` fail stops the group on every member, and again after each restart.
/// So let `apply` refuse a bad command: the call then fails with LIBRAFT_ERR_ENTRY_REFUSED.
///
/// Fails with LIBRAFT_ERR_EMPTY_PROPOSAL, LIBRAFT_ERR_TOO_LARGE or LIBRAFT_ERR_OUTCOME_LOST; with
/// LIBRAFT_ERR_BUSY or LIBRAFT_ERR_NO_SPACE: see libraft_group_wait_for_room.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_propose(
    group: *mut libraft_group,
    data: *const c_void,
    data_len: usize,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = handle::get(group)?;
            let data = boundary::bytes(data, data_len, "data")?;
            let (submission, options) = Submission::with_options(how, call, 1)?;
            submit(group, object.core().propose_with(data, options), submission, Results::One)
        })
    }
}

/// Proposes `count` entries in one call, which is faster. Entry i has the bytes of `data` from
/// `offsets[i]` up to, but not including, `offsets[i + 1]`. So there are `count + 1` offsets:
/// "onethree" with 0, 3 and 8 is "one" and "three".
///
/// Each entry has a completion of its own, and may fail alone. The code of the whole call is that
/// of the first entry that has failed, and its outcome is unknown unless all have the same.
/// `how` may give an expected term, which holds for each entry. Optional result:
/// libraft_call_get_completion.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_propose_batch(
    group: *mut libraft_group,
    data: *const c_void,
    offsets: *const usize,
    count: usize,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = handle::get(group)?;
            let offsets = boundary::array(offsets, count.saturating_add(1), "offsets")?;
            if count == 0 || !offsets.is_sorted() {
                return Err(boundary::invalid("a batch needs entries, and offsets that ascend"));
            }
            let data = boundary::bytes(data, offsets[count], "data")?;
            let (submission, options) = Submission::with_options(how, call, count)?;
            let batch = if options == ProposeOptions::default() {
                object.core().propose_packed(data, offsets)
            } else {
                let entries = offsets.windows(2).map(|ends| &data[ends[0]..ends[1]]);
                object.core().propose_batch_with(entries, options)
            };
            submit(group, batch, submission, move |results| {
                Results::Batch(results.unwrap_or_else(|error| vec![Err(error); count]))
            })
        })
    }
}

/// Makes a read of the program's own state linearizable, on any member. Completes once this replica
/// has applied every entry that was committed before the call: read the state after that.
/// Optional result: libraft_call_get_completion, with the index up to which the log is applied.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_read_index(
    group: *mut libraft_group,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let object = handle::get(group)?;
            submit(group, object.core().read_index(), Submission::read(how, call, 1)?, Results::One)
        })
    }
}

/// Notes the failures that the program gets, so that `close` does not repeat them. It keeps only
/// the handle for that: a reference would cost every call two atomic operations.
fn submit<T: Send + 'static>(
    group: *mut libraft_group,
    call: Pending<'_, T>,
    submission: Submission,
    convert: impl FnOnce(Result<T>) -> Results + Send + 'static,
) -> Result<()> {
    let group = UserPointer(group.cast());
    let report = move |error: &Error| {
        if let Ok(group) = handle::get::<libraft_group>(group.get().cast()) {
            group.report(error);
        }
    };
    let submitted = submission.with_completions(call, move |result| {
        let results = convert(result);
        for error in results.as_slice().iter().filter_map(|result| result.as_ref().err()) {
            report(error);
        }
        results
    });
    submitted.inspect_err(report)
}

/// Adds a node as a learner: it receives all entries but does not vote.
pub const LIBRAFT_CHANGE_ADD_LEARNER: i32 = 1;
/// Adds a node as a voter. It joins as a learner, and becomes a voter once it has caught up.
pub const LIBRAFT_CHANGE_ADD_VOTER: i32 = 2;
/// Makes a learner a voter, once it has caught up.
pub const LIBRAFT_CHANGE_PROMOTE: i32 = 3;
/// Makes a voter a learner.
pub const LIBRAFT_CHANGE_DEMOTE: i32 = 4;
/// Removes a member.
pub const LIBRAFT_CHANGE_REMOVE: i32 = 5;
/// Changes a member's address.
pub const LIBRAFT_CHANGE_SET_ADDRESS: i32 = 6;

/// One step of a membership change.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_member_change {
    pub struct_size: usize,
    /// One of LIBRAFT_CHANGE_...
    pub kind: i32,
    /// 1 to make the change even if fewer than a majority of the new voters respond and have caught
    /// up. That can stop the group: force it only if the missing members are permanently lost.
    pub force: i32,
    /// The node that is added, changed or removed.
    pub node_id: u64,
    /// The address that the node advertises, for steps that add a node or set its address.
    pub address: *const c_char,
    /// NULL, or as in libraft_member. A node whose directory was emptied appears as two members
    /// until the old one is removed, and a removal or a demotion must then name one.
    pub incarnation: *const c_char,
}

impl Input for libraft_member_change {
    type Read = calls::Change;

    unsafe fn read(&self) -> Result<calls::Change> {
        let unknown = || boundary::unknown("the kind of a change", self.kind, "CHANGE");
        let kind = ChangeKind::from_number(self.kind).ok_or_else(unknown)?;
        let mut change = Change::new(kind, self.node_id);
        change.force = boundary::flag(self.force, "force")?;
        // SAFETY: the caller guarantees it.
        unsafe {
            if kind.has_address() {
                change.address = boundary::text(self.address, "the address of a change")?;
            }
            if let Some(incarnation) = boundary::optional_text(self.incarnation, "`incarnation`")? {
                change.incarnation = incarnation.parse()?;
            }
        }
        Ok(calls::Change(change))
    }
}
