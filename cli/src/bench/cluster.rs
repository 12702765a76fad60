//! Starts the three member processes of the benchmark, and sends them commands.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use libraft_rig::bench::Members;
pub use libraft_rig::bench::Row;
use libraft_rig::{poll, Process, TIMEOUT};

use super::driver::Load;
use super::Outcome;

const MEMBERS: usize = 3;
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub struct Cluster(Members);

impl Cluster {
    /// With `cluster_key`, the members use TLS.
    pub fn start(directory: &Path, cluster_key: Option<&str>) -> Outcome<Cluster> {
        let program = std::env::current_exe()?;
        let commands = (1..=MEMBERS).map(|node_id| {
            let mut command = Command::new(&program);
            command.args(["bench-member", &node_id.to_string()]);
            command.arg(directory.join(format!("member-{node_id}"))).args(cluster_key);
            command
        });
        Ok(Cluster(Members::start(commands)?))
    }

    pub fn measure(&mut self, load: &Load) -> Outcome<Row> {
        let Load { bytes, in_flight, mode, seconds } = load;
        self.0.measure(&format!("{bytes} {in_flight} {mode} {seconds}"), wait_for_all)
    }

    pub fn stop(self) -> Outcome<()> {
        self.0.stop()
    }
}

/// Waits until every member has caught up with the leader. Otherwise a row could be measured
/// without one member participating.
fn wait_for_all(members: &mut [Process], leader: usize) -> Outcome<()> {
    let applied = |member: &mut Process| -> Outcome<u64> { Ok(member.ask("applied")?.parse()?) };
    let wanted = applied(&mut members[leader])?;
    for (node_id, member) in (1..).zip(members) {
        poll(TIMEOUT, POLL_INTERVAL, || match applied(member) {
            Ok(index) if index < wanted => Err(format!(
                "member {node_id} has not applied entry {wanted} {TIMEOUT:?} after the load"
            )),
            result => Ok(result),
        })??;
    }
    Ok(())
}
