//! A fixed set of worlds, starting with those that once failed; see `docs/internals/simulator.md`.
//!
//! `LIBRAFT_WORLDS=1..201` sets the seeds to run: from 1 up to 200. There is one store world for
//! every five of those: here 1 up to 40. There is one with stores on disk and one catalog world for
//! every ten, and one crowded world for every fifty.

use std::ops::Range;
use std::process::Command;

use libraft_sim::observation::Violation;
use libraft_sim::runner::{once_failed, run_many, run_one};
use libraft_sim::{Counters, Report, Settings};

/// The seeds that run without `LIBRAFT_WORLDS`. The parts of `tests/run` run fewer.
const WORLDS: Range<u64> = 1..4_001;
/// Fewer worlds may lack some kinds of faults by chance, so `MINIMUMS` is not checked for them.
const COUNTED_MIN: u64 = 200;
/// For the same reason, a minimum that is scaled to less than this is not checked.
const SCALED_MIN: u64 = 10;
/// `MINIMUMS` is for this many worlds. It is scaled to the number that ran.
const MINIMUMS_FOR: u64 = 4_000;
/// Worlds whose bytes are compared between two processes, and how many of them are store worlds
/// and catalog worlds.
const COMPARED: u64 = 20;
const COMPARED_STORES: u64 = 4;
const COMPARED_CATALOGS: u64 = 2;
/// There is one store world for this many others.
const PER_STORE_WORLD: u64 = 5;
/// The same for those whose stores are on disk.
const PER_ON_DISK_STORE_WORLD: u64 = 10;
/// The same for catalog worlds.
const PER_CATALOG_WORLD: u64 = 10;
/// The same for crowded worlds.
const PER_CROWDED_WORLD: u64 = 50;
/// The same for worlds whose clients outlive all members.
const PER_OUTLIVING_WORLD: u64 = 50;
/// The same for worlds with witnesses and joins.
const PER_WITNESS_WORLD: u64 = 4;

/// The minimum count of each event in the fixed set: less than half the count when this was
/// written. This detects a simulator that does nothing, or that has lost a kind of fault.
const MINIMUMS: &[(&str, u64)] = &[
    ("addresses of moved nodes set", 250),
    ("addresses set", 330),
    ("alarms: entries", 2_400),
    ("alarms: groups that sleep until then", 40),
    ("alarms: requests", 5_000),
    ("archives that fail", 2_400),
    ("backups", 1_200),
    ("barriers", 790_000),
    ("batches", 44_000),
    ("between the pieces of a barrier", 110_000),
    ("blocks of snapshots sent", 25_000),
    ("blocks that a storage did not delete", 1_400),
    ("calls", 800_000),
    ("calls of object stores", 130_000),
    ("closed in peace", 14_000),
    ("clusters restored", 550),
    ("commits seen", 1_400_000),
    ("compactions", 68_000),
    ("connections refused", 150_000),
    ("copies run beside their original", 180),
    ("copies told to stop", 170),
    ("damage refused", 120),
    ("damaged files of snapshots", 1_800),
    ("disconnects", 1_100),
    ("during a campaign", 20_000),
    ("during a transfer of leadership", 5_800),
    ("elections won", 10_000),
    ("entries skipped", 200),
    ("evaluate: answers refused", 1_400),
    ("evaluate: batches answered in part", 3_500),
    ("evaluate: effects applied", 90_000),
    ("evaluate: effects applied after an upgrade", 6_000),
    ("evaluate: effects of the poison applied", 600),
    ("evaluate: failures", 600),
    ("evaluate: hangs", 200),
    ("evaluate: host faults", 200),
    ("evaluate: too large", 350),
    ("failed calls of object stores", 270),
    ("failing callbacks", 110),
    ("files linked", 600),
    ("flipped bits", 310),
    ("followers woken", 90),
    ("formations that meet", 39),
    ("founders started without their list", 800),
    ("forwarded views", 100),
    ("full disks", 1_000),
    ("groups forgotten", 1_400),
    ("groups of one that grew", 900),
    ("groups recovered", 510),
    ("groups started", 62_000),
    ("groups stopped", 23_000),
    ("groups with one voter", 140),
    ("handshakes refused", 110_000),
    ("healed clusters restored", 700),
    ("healthy nodes examined", 72_000),
    ("in a joint configuration", 38_000),
    ("joint configurations", 33_000),
    ("jumps of clocks", 1_300),
    ("keys: answers already applied", 70),
    ("keys: answers conflict", 1_500),
    ("keys: answers table full", 10_000),
    ("keys: generated", 40_000),
    ("keys: given again", 27_000),
    ("kills", 7_400),
    ("leaders cut off from a follower in their sleep", 90),
    ("leaders disconnected in their sleep", 90),
    ("leaders killed in their sleep", 90),
    ("leaders paused in their sleep", 90),
    ("leaders stopped in their sleep", 90),
    ("learners added", 160),
    ("learners promoted", 57),
    ("lost majorities", 420),
    ("lost states got back", 570),
    ("members cut off with their calls", 800),
    ("members removed", 250),
    ("messages", 6_200_000),
    ("messages duplicated", 9_400),
    ("messages lost", 26_000),
    ("messages reordered", 7_000),
    ("names with a dead address", 15_000),
    ("nodes restarted while they were asked for state", 48),
    ("nodes that advertise an alias", 15_000),
    ("nodes that learn of commits late", 2_600),
    ("nodes that move", 200),
    ("nodes that stay cut off", 53),
    ("nodes that stay dead", 180),
    ("nodes told of their rollback", 3_300),
    ("nodes whose machines do not return", 50),
    ("nodes whose machines have failed", 35),
    ("nodes whose machines lost their state", 70),
    ("nodes whose machines take long to open", 44),
    ("nodes with a disk that hangs", 39),
    ("nodes with a disk that stays full", 62),
    ("nodes with damaged snapshots", 62),
    ("older images put back", 130),
    ("opened", 42_000),
    ("opened on a failing disk", 250),
    ("opened without space", 62),
    ("other programs installed", 2_200),
    ("partitions", 2_500),
    ("pauses", 3_200),
    ("pending callbacks", 4_400),
    ("points chosen", 1_700),
    ("power cuts", 1_700),
    ("re-entrant calls", 1_300),
    ("reads", 120_000),
    ("receivers that are removed", 55),
    ("receivers that freeze", 55),
    ("receivers that move", 50),
    ("receivers that restart behind a proxy", 70),
    ("receivers whose transfers are dropped", 70),
    ("replicas that fall asleep", 150_000),
    ("skewed clocks", 1_000),
    ("slow callbacks", 420),
    ("slow disks", 1_400),
    ("slow links", 1_400),
    ("snapshot bytes sent", 49_000_000),
    ("snapshots installed", 7_600),
    ("snapshots on demand", 3_200),
    ("stalled connections", 3_100),
    ("starts without the volume", 1_100),
    ("states deleted", 480),
    ("states lost by members that had joined a quiet group", 200),
    ("steps of replacements", 220),
    ("storages that are slow", 180),
    ("storages that do not answer", 53),
    ("storages that fail", 210),
    ("struck between the pieces of a barrier", 4_900),
    ("struck during a campaign", 1_000),
    ("struck during a transfer of leadership", 160),
    ("struck in a joint configuration", 1_100),
    ("struck while a backup is replayed", 300),
    ("struck while a change is not committed", 1_200),
    ("struck while a group forms", 2_000),
    ("struck while a member lacks its state", 180),
    ("struck while a node is two members", 150),
    ("struck while a read waits for its quorum", 1_300),
    ("struck while a snapshot is restored", 320),
    ("swaps applied", 290_000),
    ("sync errors ordered", 1_400),
    ("transfers", 180),
    ("transfers interrupted", 120),
    ("truncated conflicts", 160),
    ("turns beside a barrier", 25_000),
    ("voters added", 89),
    ("voters demoted", 160),
    ("voters exchanged", 120),
    ("waits", 710),
    ("while a backup is replayed", 2_800),
    ("while a change is not committed", 69_000),
    ("while a group forms", 700_000),
    ("while a member lacks its state", 1_000),
    ("while a node is two members", 11_000),
    ("while a read waits for its quorum", 220_000),
    ("while a snapshot is received", 10_000),
    ("while a snapshot is restored", 8_400),
    ("while an offered state waits", 70),
    ("wiped", 6_300),
    ("worlds with scheduled backups", 500),
    ("worlds with storages of the program", 250),
    ("write errors ordered", 1_600),
];

/// Like `MINIMUMS`, for the store worlds beside that many others.
const STORE_MINIMUMS: &[(&str, u64)] = &[
    ("clusters restored", 340),
    ("groups recovered", 180),
    ("skewed clocks", 420),
    ("snapshots installed", 2_300),
    ("store worlds", 320),
    ("store: answers compacted", 9_800),
    ("store: answers future revision", 1_800),
    ("store: answers idempotency conflict", 130),
    ("store: answers idempotency table full", 1_300),
    ("store: answers key expired", 120),
    ("store: answers lease lost", 9_100),
    ("store: answers quota exceeded", 7_300),
    ("store: answers with an unknown outcome", 2_700),
    ("store: compactions applied", 20_000),
    ("store: expiries of idempotency keys applied", 14_000),
    ("store: expiries of leases applied", 19_000),
    ("store: keyed transactions repeated", 13_000),
    ("store: leases abandoned", 5_800),
    ("store: leases and locks lost", 2_500),
    ("store: leases granted", 12_000),
    ("store: locks acquired", 2_300),
    ("store: locks refused after a new formation", 40_000),
    ("store: new formations applied", 1_300),
    ("store: ranges", 15_000),
    ("store: restarts with abandoned leases", 160),
    ("store: snapshots restored", 7_800),
    ("store: transactions", 28_000),
    ("store: watches with events", 8_200),
    ("store: watches without events", 4_400),
    ("while a backup is replayed", 800),
];

/// The same for those whose stores are on disk.
const ON_DISK_STORE_MINIMUMS: &[(&str, u64)] = &[
    ("store: compactions applied", 8_000),
    ("store: files opened", 4_000),
    ("store: snapshots restored", 1_000),
    ("store: transactions", 10_000),
    ("store: watches with events", 2_400),
];

/// The same for the catalog worlds.
const CATALOG_MINIMUMS: &[(&str, u64)] = &[
    ("catalog: all disks lost", 80),
    ("catalog: creations refused beside backups", 110),
    ("catalog: creations refused beside another group", 200),
    ("catalog: deletions without a state", 250),
    ("catalog: formed again beside survivors", 40),
    ("catalog: groups cloned", 10),
    ("catalog: groups created", 300),
    ("catalog: groups deleted", 190),
    ("catalog: groups restored", 250),
    ("catalog: ids taken while their nodes were away", 80),
    ("catalog: members set", 300),
    ("catalog: ordinary groups", 100),
    ("catalog: replicas moved", 90),
    ("catalog: replicas started", 5_000),
    ("catalog: states deleted", 950),
    ("evaluate: effects applied", 8_000),
    ("nodes drained", 1_000),
    ("recovery: changed directories refused", 150),
    ("recovery: crashes within apply", 60),
    ("recovery: deletions kept", 35),
    ("recovery: groups kept", 60),
    ("recovery: groups lost", 120),
    ("recovery: lost directories marked", 10),
    ("recovery: lost nodes that return", 150),
    ("recovery: old plans refused", 60),
    ("recovery: plans applied halfway", 55),
    ("recovery: plans applied twice", 80),
    ("recovery: replicas fenced", 250),
    ("struck while the catalog starts a replica", 700),
    ("struck while the log of a replica is deleted", 140),
    ("struck while the state of a replica is deleted", 150),
    ("swaps applied", 60_000),
    ("while a backup is replayed", 200),
    ("wiped", 300),
];

/// The same for the crowded worlds.
const CROWDED_MINIMUMS: &[(&str, u64)] =
    &[("compactions", 4_000), ("entries that fill the budget", 4_000)];

/// The same for the worlds whose clients outlive all members.
const OUTLIVING_MINIMUMS: &[(&str, u64)] = &[
    ("clients behind a balancer", 30),
    ("clients with one name", 30),
    ("dials of clients to a silent host", 100),
    ("outlived: lists that form again", 30),
    ("outlived: restores", 30),
    ("outlived: stores started empty", 30),
];

/// The same for the worlds with witnesses and joins.
const WITNESS_MINIMUMS: &[(&str, u64)] = &[
    ("changes of a witness that leads", 250),
    ("evaluate: effects applied", 10_000),
    ("starts with `join`", 5_000),
    ("wiped", 1_500),
    ("witnesses", 500),
];

fn failure(report: &Report) -> String {
    let Violation { rule, what } = report.violation.clone().expect("it failed");
    format!("{rule}: {what}\n  {}", report.command())
}

fn assert_none_failed(failed: &[Report]) {
    let told: Vec<String> = failed.iter().map(failure).collect();
    assert!(told.is_empty(), "{} worlds broke a rule:\n{}", told.len(), told.join("\n"));
}

fn worlds() -> Range<u64> {
    let Ok(text) = std::env::var("LIBRAFT_WORLDS") else { return WORLDS };
    let range =
        text.split_once("..").and_then(|(from, to)| Some(from.parse().ok()?..to.parse().ok()?));
    range.unwrap_or_else(|| panic!("LIBRAFT_WORLDS is '{text}', not such as 1..201"))
}

#[test]
fn worlds_that_once_failed_keep_all_rules() {
    let known: Vec<(Settings, &str)> = once_failed().collect();
    let sum = run_many(known.iter().map(|(settings, _)| settings.clone()), 20, |_, _| {});
    for report in &sum.failed {
        let is_it = |(settings, _): &&(Settings, &str)| settings.seed == report.settings.seed;
        let found = known.iter().find(is_it).map_or("", |(_, found)| found);
        println!("seed {} fails again; it once found: {found}", report.settings.seed);
    }
    assert_none_failed(&sum.failed);
}

#[test]
fn worlds_of_a_fixed_set_keep_all_rules_and_do_not_idle() {
    let sum = run_many(worlds().map(Settings::new), 5, |_, _| {});
    println!("{} worlds of 10,000 steps\n{}", sum.worlds, sum.counters);
    assert_none_failed(&sum.failed);
    assert_enough_happened(MINIMUMS, sum.worlds, &sum.counters);
}

#[test]
fn store_worlds_of_a_fixed_set_keep_all_rules_and_do_not_idle() {
    let numbers = worlds().filter(|seed| seed % PER_STORE_WORLD == 0);
    let stores = numbers.map(|seed| Settings::of_store_world(seed / PER_STORE_WORLD));
    let sum = run_many(stores, 5, |_, _| {});
    println!("{} store worlds\n{}", sum.worlds, sum.counters);
    assert_none_failed(&sum.failed);
    assert_enough_happened(STORE_MINIMUMS, sum.worlds * PER_STORE_WORLD, &sum.counters);
}

#[test]
fn worlds_of_a_fixed_set_with_stores_on_disk_keep_all_rules_and_do_not_idle() {
    let per = PER_ON_DISK_STORE_WORLD;
    let numbers = worlds().filter(|seed| seed % per == 0);
    let stores = numbers.map(|seed| Settings::of_on_disk_store_world(seed / per));
    let sum = run_many(stores, 5, |_, _| {});
    println!("{} worlds with stores on disk\n{}", sum.worlds, sum.counters);
    assert_none_failed(&sum.failed);
    assert_enough_happened(ON_DISK_STORE_MINIMUMS, sum.worlds * per, &sum.counters);
}

#[test]
fn catalog_worlds_of_a_fixed_set_keep_all_rules_and_do_not_idle() {
    let numbers = worlds().filter(|seed| seed % PER_CATALOG_WORLD == 0);
    let catalogs = numbers.map(|seed| Settings::of_catalog_world(seed / PER_CATALOG_WORLD));
    let sum = run_many(catalogs, 5, |_, _| {});
    println!("{} catalog worlds\n{}", sum.worlds, sum.counters);
    assert_none_failed(&sum.failed);
    assert_enough_happened(CATALOG_MINIMUMS, sum.worlds * PER_CATALOG_WORLD, &sum.counters);
}

#[test]
fn crowded_worlds_of_a_fixed_set_keep_all_rules_and_do_not_idle() {
    let numbers = worlds().filter(|seed| seed % PER_CROWDED_WORLD == 0);
    let crowded = numbers.map(|seed| Settings::of_crowded_world(seed / PER_CROWDED_WORLD));
    let sum = run_many(crowded, 5, |_, _| {});
    println!("{} crowded worlds\n{}", sum.worlds, sum.counters);
    assert_none_failed(&sum.failed);
    assert_enough_happened(CROWDED_MINIMUMS, sum.worlds * PER_CROWDED_WORLD, &sum.counters);
}

#[test]
fn worlds_whose_clients_outlive_all_members_keep_all_rules_and_do_not_idle() {
    let numbers = worlds().filter(|seed| seed % PER_OUTLIVING_WORLD == 0);
    let outliving = numbers.map(|seed| Settings::of_outliving_world(seed / PER_OUTLIVING_WORLD));
    let sum = run_many(outliving, 5, |_, _| {});
    println!("{} worlds whose clients outlive all members\n{}", sum.worlds, sum.counters);
    assert_none_failed(&sum.failed);
    assert_enough_happened(OUTLIVING_MINIMUMS, sum.worlds * PER_OUTLIVING_WORLD, &sum.counters);
}

#[test]
fn worlds_with_witnesses_and_joins_keep_all_rules_and_do_not_idle() {
    let numbers = worlds().filter(|seed| seed % PER_WITNESS_WORLD == 0);
    let witnessed = numbers.map(|seed| Settings::of_witness_world(seed / PER_WITNESS_WORLD));
    let sum = run_many(witnessed, 5, |_, _| {});
    println!("{} worlds with witnesses and joins\n{}", sum.worlds, sum.counters);
    assert_none_failed(&sum.failed);
    assert_enough_happened(WITNESS_MINIMUMS, sum.worlds * PER_WITNESS_WORLD, &sum.counters);
}

fn assert_enough_happened(minimums: &[(&str, u64)], worlds: u64, counters: &Counters) {
    if worlds < COUNTED_MIN {
        return;
    }
    let scaled = minimums.iter().map(|(what, least)| (*what, least * worlds / MINIMUMS_FOR));
    let lacks = |(what, least): &(&str, u64)| *least >= SCALED_MIN && counters.get(what) < *least;
    let short: Vec<String> = scaled.filter(lacks).map(|row| shortfall(&row, counters)).collect();
    assert!(short.is_empty(), "too little happened:\n{}", short.join("\n"));
}

/// `make test-soak` does this with 100 GiB.
#[test]
fn worlds_with_a_large_state_send_it_once_while_clients_write() {
    let report = run_one(&Settings { state_mib: 256, steps: 1_000, ..Settings::new(1) });
    assert_eq!(report.violation, None);
}

fn shortfall((what, least): &(&str, u64), counters: &Counters) -> String {
    format!("{:>10} of at least {least}  {what}", counters.get(what))
}

#[test]
fn a_seed_gives_the_same_bytes_in_two_processes() {
    let run = |seed: u64| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_libraft-sim"));
        let ended = command.args(["--seed", &seed.to_string(), "--quiet"]).output();
        let ended = ended.expect("the simulator runs");
        assert!(ended.status.success(), "seed {seed}: {}", String::from_utf8_lossy(&ended.stdout));
        String::from_utf8(ended.stdout).expect("it prints text")
    };
    let mut traces = Vec::new();
    let stores = (1..=COMPARED_STORES).map(|number| Settings::of_store_world(number).seed);
    let catalogs = (1..=COMPARED_CATALOGS).map(|number| Settings::of_catalog_world(number).seed);
    for seed in (1..=COMPARED - COMPARED_STORES - COMPARED_CATALOGS).chain(stores).chain(catalogs) {
        let one = run(seed);
        let other = run(seed);
        assert_eq!(one, other, "seed {seed}");
        traces.push(one.lines().last().expect("it ends with the hash").to_string());
    }
    traces.sort();
    traces.dedup();
    assert_eq!(traces.len() as u64, COMPARED, "other seeds give other bytes");
}
