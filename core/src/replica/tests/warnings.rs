//! What replicas log as a warning, and what they do not.

use std::sync::mpsc::{Sender, channel};

use tracing::{Dispatch, Level, span};

use super::world::World;

#[test]
fn a_first_start_logs_no_warning_however_long_the_members_wait_for_each_other() {
    for order in [&[1][..], &[1, 2, 3], &[3, 2, 1]] {
        let logged = warnings(|| {
            let mut world = World::of(order.len() as u64);
            for count in 1..order.len() {
                world.run(&[&order[..count]], 100);
            }
            // A tick falls between the formation and the first election.
            world.run_until(|world| world.status(order[0]).term > 0);
            world.tick(order[0]);
            assert!(world.serves(order));
        });
        assert!(logged.is_empty(), "{logged:#?}");
    }
}

#[test]
fn a_group_that_has_formed_and_elects_no_leader_logs_a_warning() {
    let mut world = World::of(3);
    world.run_until(|world| world.status(1).term > 0);
    let logged = warnings(|| {
        world.run(&[&[1]], 25);
    });
    assert!(logged.iter().any(|line| line.contains("has no leader")), "{logged:#?}");
}

/// The warnings and errors that `work` logs on this thread.
fn warnings(work: impl FnOnce()) -> Vec<String> {
    let (sender, lines) = channel();
    // With only one dispatcher, `tracing` lets the threads of other tests disable a call site.
    let _second = Dispatch::new(Collector(sender.clone()));
    tracing::subscriber::with_default(Collector(sender), work);
    lines.try_iter().collect()
}

struct Collector(Sender<String>);

impl tracing::Subscriber for Collector {
    fn enabled(&self, metadata: &tracing::Metadata<'_>) -> bool {
        *metadata.level() <= Level::WARN
    }

    fn event(&self, event: &tracing::Event<'_>) {
        if self.enabled(event.metadata()) {
            self.0.send(format!("{event:?}")).unwrap();
        }
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}
