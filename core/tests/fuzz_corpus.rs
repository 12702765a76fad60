//! Runs the network parsers on valid input from production code, on corrupted copies of it, and on
//! the inputs that the fuzzer has found (`tests/protocol/fuzz/run`).

use std::path::Path;

#[path = "../../tests/protocol/fuzz/targets.rs"]
mod targets;

#[test]
fn no_bytes_from_the_network_do_harm() {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/protocol/fuzz/corpus");
    for target in targets::TARGETS {
        let found = std::fs::read_dir(corpus.join(target.name)).unwrap();
        let found: Vec<Vec<u8>> =
            found.map(|entry| std::fs::read(entry.unwrap().path()).unwrap()).collect();
        assert!(!found.is_empty(), "{} has no corpus", target.name);
        for bytes in &found {
            (target.run)(bytes);
        }
        for seed in (target.seeds)() {
            (target.run)(&seed);
            for at in 0..seed.len().min(2000) {
                let mut damaged = seed.clone();
                damaged[at] = damaged[at].wrapping_add(0x81);
                (target.run)(&damaged);
                (target.run)(&seed[..at]);
            }
        }
    }
}

/// Nodes and clients of version 1.0 send these bytes. Seeds may be added, but none may change.
#[test]
fn messages_and_requests_have_the_bytes_of_version_1_0() {
    let frozen = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/frozen/1.0.0-rc.1/wire");
    for name in ["handshake", "messages", "control", "store", "store-command", "catalog"] {
        let target = targets::TARGETS.iter().find(|target| target.name == name).unwrap();
        let hex = |seed: Vec<u8>| String::from_iter(seed.iter().map(|byte| format!("{byte:02x}")));
        let seeds = Vec::from_iter((target.seeds)().into_iter().map(hex));
        for (number, line) in
            std::fs::read_to_string(frozen.join(name)).unwrap().lines().enumerate()
        {
            assert!(
                seeds.iter().any(|seed| seed == line),
                "{name}, line {}: {seeds:#?}",
                number + 1
            );
        }
    }
}
