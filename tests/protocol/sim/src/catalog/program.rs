//! The callbacks that a program gives its catalog. Like most programs, it keeps one state for each
//! id, and does not look at generations.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use libraft::catalog::{CatalogGroup, GroupFactory};
use libraft::internals::ids::GroupId;
use libraft::machine::{Alarm, MachineError, MachineKind, MachineResult, Request, RequestHandler};
use libraft::{GroupOptions, Machine};

use super::{Ledger, alias_of};
use crate::behaviour::Behaviour;
use crate::client::Caller;
use crate::event::RunId;
use crate::hub::NodeRun;
use crate::machine::{RegisterMachine, Shared, Store};
use crate::moments::Moment;
use crate::observation::{Observation, Violation};
use crate::system::sleep;

/// Where callbacks fail at all, these do once in this many calls.
const FAILS_ONCE_IN: u64 = 5;

pub struct Program {
    pub run: NodeRun,
    pub ledger: Ledger,
    pub stores: BTreeMap<GroupId, Store>,
    pub behaviour: Behaviour,
    pub caller: Caller,
}

/// What a program keeps under an id, and the last state machine that it has made for it.
#[derive(Clone)]
pub struct State {
    pub alias: GroupId,
    pub shared: Shared,
    /// `delete` has been called for it.
    pub is_evicted: bool,
    run: RunId,
    machine: Weak<()>,
}

impl State {
    /// Whether this run of the node has made a state machine, and has not dropped it.
    pub fn is_open_in(&self, run: RunId) -> bool {
        self.run == run && self.machine.strong_count() > 0
    }
}

/// A state machine that shows when it is dropped.
struct Watched {
    machine: RegisterMachine,
    _alive: Arc<()>,
}

impl RequestHandler for Watched {
    fn kind(&self) -> MachineKind {
        self.machine.kind()
    }

    fn quick(&self) -> bool {
        self.machine.quick()
    }

    fn restores_asynchronously(&self) -> bool {
        false
    }

    fn evaluates_from(&self) -> Option<u64> {
        self.machine.evaluates_from()
    }

    fn alarm(&self) -> Option<Alarm> {
        self.machine.alarm()
    }

    fn handle(&mut self, request: Request) {
        self.machine.handle(request);
    }
}

impl GroupFactory for Program {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        self.call("start", group, Moment::Start, || self.make_machine(group))
    }

    fn delete(&self, group: &CatalogGroup) -> MachineResult<()> {
        let key = (self.run.place, group.group_id);
        let is_called = !self.run.is_over();
        self.ledger.open().states.entry(key).and_modify(|state| state.is_evicted |= is_called);
        self.call("delete", group, Moment::Deletion, || self.delete_state(group))?;
        // The node may crash before the catalog hears of it.
        self.take_time();
        Ok(())
    }
}

impl Program {
    /// Checks that a callback may touch the state with the group's id, and then does `work`.
    fn call<T>(
        &self,
        name: &str,
        group: &CatalogGroup,
        moment: Moment,
        work: impl FnOnce() -> T,
    ) -> MachineResult<T> {
        let run = &self.run;
        let id = group.group_id;
        let alias = alias_of(group);
        if run.is_over() {
            return Err(MachineError::new("the process has ended"));
        }
        let place = run.place;
        run.hub.note(|| format!("{place} calls `{name}` for {id}, alias {alias}"));
        let mut books = self.ledger.open();
        let overlaps = !books.callbacks.insert((run.id, id));
        let state = books.states.get(&(place, id)).cloned();
        drop(books);
        let mistake = match state {
            _ if overlaps => Some("another callback runs for it".to_string()),
            Some(state) if state.is_open_in(run.id) => Some("its machine is in use".to_string()),
            Some(state) if state.is_evicted && name == "start" => {
                Some("its state is partly deleted".to_string())
            }
            Some(state) if state.alias != alias => {
                Some(format!("the state is that of group {}", state.alias))
            }
            _ => None,
        };
        if let Some(mistake) = mistake {
            let what = format!("{place} calls `{name}` for {id}, alias {alias}, but {mistake}");
            run.hub.break_rule(Violation { rule: "callback", what });
        }
        run.hub.core().reach(moment, run.node);
        self.take_time();
        let once_in = self.behaviour.failing_once_in.min(FAILS_ONCE_IN);
        let fails = run.is_over() || run.hub.core().random.once_in(once_in);
        let result = (!fails).then(work);
        self.ledger.open().callbacks.remove(&(run.id, id));
        result.ok_or_else(|| MachineError::new("the callback fails on purpose"))
    }

    fn take_time(&self) {
        let most_ms = if self.behaviour.slow_once_in > 0 { 4_000 } else { 64 };
        let length = self.run.hub.core().random.skewed(1, most_ms);
        sleep(&self.run, Duration::from_millis(length));
    }

    pub fn make_machine(&self, group: &CatalogGroup) -> (GroupOptions, Machine) {
        let run = &self.run;
        let id = group.group_id;
        let alias = alias_of(group);
        let alive = Arc::new(());
        let shared = Shared::default();
        let machine = Arc::downgrade(&alive);
        let state =
            State { alias, shared: shared.clone(), is_evicted: false, run: run.id, machine };
        let mut books = self.ledger.open();
        books.states.insert((run.place, id), state);
        books.aliases.insert((run.place, id), alias);
        let generation = books.generations.get_mut(&alias).expect("the operator has created it");
        let number = *generation.number.get_or_insert(group.generation);
        let priority = generation.priorities.get(run.node).copied().unwrap_or(0);
        let options = GroupOptions { group_id: id, priority, ..generation.options.clone() };
        let shape = generation.shape.clone();
        drop(books);
        if number != group.generation {
            let what = format!("one call has created the generation {number} and {group:?}");
            run.hub.break_rule(Violation { rule: "catalog", what });
        }
        run.hub.count("catalog: replicas started");
        let machine = RegisterMachine {
            run: run.clone(),
            group_id: alias,
            versions: options.machine_version..=options.machine_version,
            shape,
            behaviour: self.behaviour.clone(),
            shared,
            store: self.stores[&id].clone(),
            caller: self.caller.clone(),
            files: None,
            hosted: None,
            activity: Default::default(),
            alarm: Default::default(),
        };
        (options, Machine::deferred(Watched { machine, _alive: alive }))
    }

    fn delete_state(&self, group: &CatalogGroup) {
        let place = self.run.place;
        let id = group.group_id;
        let group_id = alias_of(group);
        self.stores[&id].delete();
        let mut books = self.ledger.open();
        let existed = books.states.remove(&(place, id)).is_some();
        books.deleted.push((place, group_id));
        let may_be_deleted = books.may_be_deleted(group_id);
        drop(books);
        let what =
            if existed { "catalog: states deleted" } else { "catalog: deletions without a state" };
        self.run.hub.count(what);
        self.run.observe(move |see| {
            see(&Observation::StateDeleted { place, group_id, may_be_deleted })
        });
    }
}
