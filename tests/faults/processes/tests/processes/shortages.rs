//! System calls fail temporarily. `tests/failing_calls.rs` has the longer trials.

use libraft_processes::failing_calls::{Failures, kinds};
use libraft_processes::shortages::{Build, FIRST, fail_at_every_site, outages};

const BUILD: Build = Build {
    list_member: env!("CARGO_BIN_EXE_list_member"),
    temporary: env!("CARGO_TARGET_TMPDIR"),
};

#[test]
fn a_lone_node_survives_a_lack_of_descriptors_or_threads_at_every_call_site() {
    let kinds = kinds::DESCRIPTORS | kinds::THREADS;
    fail_at_every_site(BUILD, "descriptors", 1, Failures { kinds, ..FIRST });
}

#[test]
fn a_lone_node_names_each_shortage_while_it_lasts_and_then_serves_again() {
    outages(BUILD, "outages-alone", 1);
}
