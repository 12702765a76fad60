//! A node that is no member when its group starts asks to be added: the option `join`.
//!
//! It is an admin client, and repeats *look at the leader's members, and ask for the next step*.
//! Each step is an ordinary change, so it is safe to repeat, and any start continues the last one.
//! Once the node has been a member, it asks for nothing but its vote, unless it is removed while
//! the leader does not hear it. For a learner, `replica/members/standby.rs` says what follows.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::group::Group;
use super::node::{Node, Registration};
use crate::client::{Client, Endpoints, Network};
use crate::control::messages::{GroupCall, GroupDetails};
use crate::options::GroupOptions;
use crate::os::lock::Mutex;
use crate::security::{Credentials, generate_client_key};
use crate::task::first;
use crate::task::scheduler::{self, FOREVER, Scheduler};
use crate::types::change::Change;
use crate::types::client::ClientRole;
use crate::types::error::{Code, Error, Result};
use crate::types::message::PeerIdentity;
use crate::types::problem::{Problem, ProblemKind};
use crate::types::status::{GroupStatus, Member, MemberRole, Role};

/// A member that has just died still counts as alive in fewer tries than these, two for each
/// election timeout. A node that kept asking would take a live member's place at its next restart.
const TRIES_BESIDE_MEMBER: u32 = 8;

/// The request of a node to join one group.
pub struct Join {
    node: Node,
    scheduler: Scheduler,
    endpoints: Endpoints,
    voters: u64,
    /// Why the last step has failed.
    problem: Arc<Mutex<Option<Problem>>>,
    _health: Registration,
}

enum JoinStep {
    Add(Vec<Change>),
    Promote,
    /// For the state, or for the leader to replace an earlier member of this node.
    Wait,
    Done,
}

impl Join {
    /// **Errors**: `InvalidArgument` for the key; `ResourceExhausted`.
    pub fn new(node: &Node, options: &GroupOptions) -> Result<Join> {
        let problem = Arc::<Mutex<Option<Problem>>>::default();
        let reported = problem.clone();
        Ok(Join {
            node: Node::borrowed(node.handle().clone()),
            scheduler: node.scheduler()?,
            endpoints: Endpoints::new(&options.join, &key_of(node, options)?)
                .map_err(|error| error.prefixed("`join_key` is unusable"))?,
            voters: options.join_voters,
            problem,
            _health: node.add_health_handler(move || Vec::from_iter(reported.lock().clone()))?,
        })
    }

    /// Asks until the node has its place, and again if it loses that while it is cut off.
    pub fn start(self, group: &Group, network: impl Fn() -> Box<dyn Network> + Send + 'static) {
        let group = group.clone();
        group.handle().is_joining.store(true, Ordering::Relaxed);
        scheduler::start(Box::pin(async move {
            loop {
                // Either fails only if the node closes.
                let _ = first(self.watch(&group), self.ask(&group, network())).await;
                group.handle().is_joining.store(false, Ordering::Relaxed);
                self.problem.lock().take();
                if !self.is_removed_later(&group).await {
                    return;
                }
                group.handle().is_joining.store(true, Ordering::Relaxed);
            }
        }));
    }

    /// Returns `false` when the group stops on this node.
    async fn is_removed_later(&self, group: &Group) -> bool {
        let pause = self.node.election_timeout();
        while self.scheduler.sleep(pause).await.is_ok() && !group.handle().has_ended() {
            if group.handle().was_removed_unheard() {
                return true;
            }
        }
        false
    }

    /// Ends when the replica itself shows that there is nothing to ask for, so that a voter needs
    /// no other member to take clients.
    async fn watch(&self, group: &Group) -> Result<()> {
        loop {
            let GroupStatus { ready, failure, .. } = group.status()?;
            let members = group.members()?;
            if ready {
                group.handle().is_joining.store(false, Ordering::Relaxed);
            }
            let may_return = |error: Error| error.code == Code::Removed && group.is_joining();
            let has_place = ready && matches!(self.step_of_member(&members), Some(JoinStep::Done));
            if has_place || group.handle().has_ended() || !failure.is_none_or(may_return) {
                return Ok(());
            }
            self.scheduler.sleep(self.tick()).await?;
        }
    }

    async fn ask(&self, group: &Group, network: Box<dyn Network>) -> Result<()> {
        while group.handle().is_starting() {
            self.scheduler.sleep(self.tick()).await?;
        }
        let client = Client::new(self.node.router(self.endpoints.clone(), network)?, None);
        let mut is_added = false;
        let mut tries_beside_member = 0;
        let report = |failure: Option<String>| {
            let problem = failure.map(|detail| ProblemKind::JoinFails.with(detail));
            *self.problem.lock() = problem.map(|it| it.of_group(group.group_id()));
        };
        loop {
            let failure = match self.take_step(group, &client, &mut is_added).await {
                Ok(true) => return Ok(()),
                Ok(false) => None,
                Err(error) => Some(error),
            };
            if let Some(twin) = failure.as_ref().filter(|it| it.code == Code::DirectoryInUse) {
                tries_beside_member += 1;
                if tries_beside_member == TRIES_BESIDE_MEMBER {
                    report(Some(format!(
                        "{}. This one asks again at its next start",
                        twin.message
                    )));
                    drop(client);
                    return std::future::pending().await;
                }
            }
            report(failure.map(|error| error.message));
            self.scheduler.sleep(self.node.election_timeout() / 2).await?;
        }
    }

    /// Returns whether that was the last.
    async fn take_step(&self, group: &Group, client: &Client, is_added: &mut bool) -> Result<bool> {
        let group_id = group.group_id();
        let router = client.router();
        let timeout = Duration::from_millis(group.options().proposal_timeout_ms);
        let GroupDetails { status, members, .. } =
            router.view(group_id, router.end_after(timeout)).await?;
        if status.role != Role::Leader {
            return Err(Error::rejected(Code::NoLeader, "the members know no leader"));
        }
        let own = group.status()?;
        if !own.formation.is_nil() && own.formation != status.formation {
            let message = "this directory holds another group with that id, and perhaps the only \
                           copy of its writes: see docs/problems.md#second_group";
            return Err(Error::rejected(Code::WrongIdentity, message));
        }
        let step = match self.step_of_member(&members) {
            Some(step) => step,
            None if *is_added || !group.is_joining() => JoinStep::Done,
            None => JoinStep::Add(self.addition(group, &members)?),
        };
        let is_addition = matches!(step, JoinStep::Add(_));
        *is_added |= !is_addition;
        let formation = Some(status.formation);
        let identity = self.identity();
        let voters = self.voters;
        let call = match step {
            JoinStep::Add(steps) => client
                .call(group_id, formation, 0, move |left| GroupCall::Change(steps.clone(), left)),
            JoinStep::Promote if own.ready => client.call(group_id, formation, 0, move |left| {
                GroupCall::PromoteUpTo(identity, voters, left)
            }),
            // Its removal is final by now, even if its replica has yet to hear that it was added.
            JoinStep::Done => return Ok(own.ready || !members.iter().any(|it| self.is_own(it))),
            JoinStep::Promote | JoinStep::Wait => return Ok(false),
        };
        call.timeout(timeout).await?;
        *is_added = true;
        Ok(false)
    }

    /// `None` if this directory is no member.
    fn step_of_member(&self, members: &[Member]) -> Option<JoinStep> {
        let own = members.iter().find(|it| self.is_own(it))?;
        let votes = |it: &Member| it.role != MemberRole::Learner || it.awaits_vote;
        let voters = members.iter().filter(|it| votes(it)).count() as u64;
        Some(if votes(own) || voters >= self.voters {
            JoinStep::Done
        } else if members.iter().any(|it| it.node_id == own.node_id && !self.is_own(it)) {
            JoinStep::Wait
        } else {
            JoinStep::Promote
        })
    }

    /// The change that adds this directory. If the node was emptied, the leader then gives it the
    /// place of its earlier member.
    fn addition(&self, group: &Group, members: &[Member]) -> Result<Vec<Change>> {
        let PeerIdentity { node_id, incarnation } = self.identity();
        let earlier = Vec::from_iter(members.iter().filter(|it| it.node_id == node_id));
        // After this long the leader counts a member as silent, and may let the group sleep.
        let silence_ms = self.node.election_timeout().as_millis() as u64;
        if let Some(alive) = earlier.iter().find(|it| it.last_contact_ms < silence_ms) {
            let address = &alive.address;
            let message = format!("another node {node_id} is a member, and runs at {address}");
            return Err(Error::rejected(Code::DirectoryInUse, message));
        }
        if !earlier.is_empty() && group.options().refuse_emptied_nodes {
            let message = "it was emptied, and the group has `refuse_emptied_nodes`";
            return Err(Error::rejected(Code::MembershipInvalid, message));
        }
        // A node has at most two members.
        let spare = earlier.iter().skip(1).rfind(|it| it.role == MemberRole::Learner);
        let removal = spare.map(|it| Change::remove(node_id).of(it.incarnation));
        let address = self.node.handle().advertised_address();
        let addition = Change::add_learner(node_id, address).of(incarnation);
        Ok(removal.into_iter().chain([addition]).collect())
    }

    fn is_own(&self, member: &Member) -> bool {
        PeerIdentity { node_id: member.node_id, incarnation: member.incarnation } == self.identity()
    }

    fn identity(&self) -> PeerIdentity {
        let identity = self.node.handle().identity();
        PeerIdentity { node_id: identity.node_id, incarnation: identity.incarnation }
    }

    fn tick(&self) -> Duration {
        Duration::from_millis(self.node.handle().options().tick_ms)
    }
}

impl Group {
    /// [`Group::wait_ready`] on a node that asks to be added.
    pub(super) async fn wait_until_joined(self, timeout: Duration) -> Result<()> {
        let scheduler = self.scheduler();
        let end = scheduler.now() + timeout.min(FOREVER);
        let left = || end.saturating_duration_since(scheduler.now());
        loop {
            let was_joining = self.is_joining();
            match self.catch_up().timeout(left()).await {
                Err(error) if error.code == Code::Removed && was_joining && !left().is_zero() => {}
                Ok(()) if self.is_joining() && self.is_learner() => {
                    if left().is_zero() {
                        return Err(Error::of_problem(
                            Code::Timeout,
                            ProblemKind::Joining.with(""),
                        ));
                    }
                }
                result => return result,
            }
            scheduler.sleep(Duration::from_millis(self.node.options().tick_ms)).await?;
        }
    }

    fn is_learner(&self) -> bool {
        self.status().is_ok_and(|status| status.role == Role::Learner)
    }
}

/// Whoever has the cluster key can make such a key, so the node gains no right by it.
fn key_of(node: &Node, options: &GroupOptions) -> Result<String> {
    let of_node = node.handle().options();
    match of_node.credentials()? {
        _ if !options.join_key.is_empty() => Ok(options.join_key.clone()),
        None => Ok(String::new()),
        Some(Credentials::ClusterKey(keys)) => {
            let name = format!("join-{}", of_node.node_id);
            generate_client_key(&keys, &of_node.cluster, &name, ClientRole::Admin, FOREVER)
        }
        Some(Credentials::Certificate { .. }) => Err(Error::rejected(
            Code::InvalidArgument,
            "with `certificate`, `join` needs `join_key`: that of a client with the role admin",
        )),
    }
}
