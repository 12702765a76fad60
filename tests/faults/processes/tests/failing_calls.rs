//! System calls fail temporarily, in every way: the part `failing-calls` of the set `long`.

use libraft_processes::failing_calls::{Failures, kinds};
use libraft_processes::shortages::{Build, FIRST, fail_at_every_site, outages};

const BUILD: Build = Build {
    list_member: env!("CARGO_BIN_EXE_list_member"),
    temporary: env!("CARGO_TARGET_TMPDIR"),
};

#[test]
fn a_cluster_names_each_shortage_while_it_lasts_and_then_serves_again() {
    outages(BUILD, "outages", 3);
}

#[test]
fn a_lone_node_survives_the_failure_of_the_first_call_at_every_site() {
    fail_at_every_site(BUILD, "alone", 1, FIRST);
}

#[test]
fn a_cluster_survives_the_failure_of_the_nth_call_at_every_site() {
    for nth in [1, 2, 3, 5] {
        fail_at_every_site(BUILD, &format!("nth-{nth}"), 3, Failures { nth, ..FIRST });
    }
}

/// Threads are left out, because sled hangs if it gets none at the first opening of a process. The
/// other tests make them fail.
#[test]
fn a_cluster_survives_calls_that_fail_for_a_while_at_every_site() {
    let kinds = kinds::ALL & !kinds::THREADS;
    fail_at_every_site(BUILD, "while", 3, Failures { kinds, duration_ms: 40, ..FIRST });
}

#[test]
fn a_cluster_survives_an_interruption_at_every_site() {
    fail_at_every_site(BUILD, "interrupted", 3, Failures { error: libc::EINTR, ..FIRST });
}

#[test]
fn a_read_that_fails_with_an_io_error_is_not_taken_for_damage() {
    for (members, nth) in [(1, 1), (1, 2), (1, 3), (1, 7), (3, 1), (3, 2)] {
        let duration_ms = nth % 2 * 100;
        let failures = Failures { kinds: kinds::READS, error: libc::EIO, nth, duration_ms };
        fail_at_every_site(BUILD, &format!("reads-{members}-{nth}"), members, failures);
    }
}
