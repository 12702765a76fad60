//! Counts the allocations of a proposal. This is a separate program because it replaces the
//! allocator.

mod support;

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::hint::black_box;

use support::{Behaviour, Folder, cluster};

thread_local! {
    static ALLOCATIONS: Cell<u64> = const { Cell::new(0) };
}

struct Counting;

// SAFETY: both methods pass their arguments to the system's allocator, and the counter never
// allocates.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        // SAFETY: the caller keeps the contract of `alloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: the caller keeps the contract of `dealloc`.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

#[test]
fn a_proposal_with_a_callback_allocates_only_the_callback() {
    const PROPOSALS: u64 = 10_000;
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    let before = ALLOCATIONS.get();
    for number in 0..PROPOSALS {
        let callback = move |result| drop(black_box((number, result)));
        members[0].group.propose("+1").on_complete(callback).unwrap();
    }
    // The margin is for the buffers of the inbox, and for the calls whose latency is sampled.
    let allocations = ALLOCATIONS.get() - before;
    assert!((PROPOSALS..PROPOSALS * 5 / 4).contains(&allocations), "{allocations} allocations");
    members[0].node.close().wait().unwrap();
}
