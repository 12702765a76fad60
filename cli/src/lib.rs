//! `raftctl`: the command line tool of libraft. It is a library so that the packages for
//! Python and Node.js can contain it, and has no stable interface.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{CommandFactory, Parser};

use arguments::{Arguments, CliCommand};
use program::SCRIPT;
use result::CliResult;
pub use text::utc;
use timeout::Timeout;

mod all_groups;
mod arguments;
mod ask;
mod backup;
mod backups;
mod batch;
#[cfg(target_os = "linux")]
pub mod bench;
mod call;
mod catalog;
mod disk;
mod events;
mod failure;
mod help;
mod http;
mod keys;
mod members;
mod metrics;
mod os;
mod program;
mod progress;
mod recover;
#[cfg(test)]
mod reference;
mod replace;
mod restore;
mod result;
mod serve;
mod status;
mod stopped;
mod store;
mod target;
mod text;
mod timeout;
mod top;
mod via;

/// Like [`main`], in an interpreter that runs `script`. Returns the exit code.
pub fn main_in_script(script: PathBuf, arguments: Vec<OsString>) -> u8 {
    SCRIPT.get_or_init(|| script);
    #[cfg(unix)]
    os::undo_interpreter_setup();
    let code = main(arguments);
    // An `ExitCode` does not reveal its number.
    (0..=u8::MAX).find(|number| ExitCode::from(*number) == code).unwrap_or(1)
}

/// Runs a command line, whose first word is the program's name. Call it before any other thread
/// runs. It may exit the process.
pub fn main(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    let words: Vec<OsString> = arguments.into_iter().collect();
    failure::choose_format(&words);
    let Arguments { command, timeout } =
        Arguments::try_parse_from(&words).unwrap_or_else(|error| {
            // Only now, since rendering the sections would slow down every command.
            let with_sections = help::with_sections().try_get_matches_from(&words).err();
            failure::exit_with_usage(&with_sections.unwrap_or(error))
        });
    // Rust ignores SIGPIPE, so printing into `| head` would panic. `bench` writes to pipes of its
    // own, and must be able to report their errors. A member must outlive the reader of its log.
    if !matches!(command, CliCommand::Bench(_) | CliCommand::Serve(_)) {
        os::end_at_broken_pipe();
    }
    match run(command, timeout) {
        Ok(code) => code,
        Err(error) => {
            failure::report(&*error);
            ExitCode::FAILURE
        }
    }
}

fn run(command: CliCommand, timeout: Option<Duration>) -> CliResult<ExitCode> {
    let _timeout = Timeout::of(&command, timeout)?;
    match command {
        CliCommand::Health { target, can_stop: false, all } => return status::health(&target, all),
        CliCommand::Health { target, can_stop: true, all } => {
            return status::can_stop(&target, all);
        }
        CliCommand::Ready(target) => return status::ready(&target),
        CliCommand::OnStore(command) => return store::run(command, timeout),
        CliCommand::OnCatalog(command) => catalog::run(command),
        CliCommand::Call(arguments) => call::run(&arguments, timeout),
        CliCommand::Serve(arguments) => serve::run(&arguments),
        CliCommand::Status { target, all } => status::show(&target, all),
        CliCommand::Members(group) => members::show(&group),
        CliCommand::Top { target, seconds, times } => top::run(&target, seconds, times, timeout),
        CliCommand::Add { group, node, address, learner } => {
            members::add(&group, node, &address, learner)
        }
        CliCommand::Promote { group, node } => members::promote(&group, node),
        CliCommand::Remove { group, node, incarnation, force } => {
            members::remove(&group, node, incarnation.as_deref(), force)
        }
        CliCommand::Replace(replacement) => replace::run(&replacement),
        CliCommand::SetAddress { group, node, address } => {
            members::set_address(&group, node, &address)
        }
        CliCommand::Transfer { group, node } => members::transfer(&group, node),
        CliCommand::Drain(target) => all_groups::drain(&target, timeout),
        CliCommand::Undrain(target) => all_groups::undrain(&target),
        CliCommand::Skip { group, index, yes } => members::skip(&group, index, yes),
        CliCommand::Snapshot(group) => backup::snapshot(&group),
        CliCommand::Backup { group, all: false, archive } => {
            backup::one(&group, archive.as_deref())
        }
        CliCommand::Backup { group, archive, .. } => backup::all(&group.target, archive.as_deref()),
        CliCommand::Backups(command) => backups::run(command),
        CliCommand::Restore(arguments) => restore::restore(&arguments),
        CliCommand::StartEmpty { group, force, yes } => restore::start_empty(&group, force, yes),
        CliCommand::Metrics(target) => status::metrics(&target),
        CliCommand::Events { target, follow } => events::show(&target, follow),
        CliCommand::Inspect(target) => stopped::inspect(&target),
        CliCommand::Verify(target) => stopped::verify(&target),
        CliCommand::Recover(arguments) => recover::run(arguments),
        CliCommand::ForgetGroup { target, group, force } => stopped::forget(&target, group, force),
        CliCommand::LiftMark { target, force } => stopped::lift_mark(&target, force),
        CliCommand::CheckDisk { directory, json } => disk::check(&directory, json),
        CliCommand::ClientKey(arguments) => keys::derive(&arguments),
        CliCommand::ClusterKey => {
            println!("{}", libraft::generate_cluster_key()?);
            Ok(())
        }
        CliCommand::BackupKey => {
            println!("{}", libraft::generate_backup_key()?);
            Ok(())
        }
        CliCommand::Bench(_)
        | CliCommand::BenchMember { .. }
        | CliCommand::BenchFloorPeer { .. } => {
            #[cfg(target_os = "linux")]
            let result = bench::run_command(command);
            #[cfg(not(target_os = "linux"))]
            let result =
                Err("the benchmarks read the counters of Linux, and run only there".into());
            result
        }
        CliCommand::Completions { shell } => {
            let mut command = Arguments::command();
            clap_complete::generate(shell, &mut command, "raftctl", &mut std::io::stdout());
            Ok(())
        }
        CliCommand::Man { directory } => {
            Ok(clap_mangen::generate_to(Arguments::command(), directory)?)
        }
    }?;
    Ok(ExitCode::SUCCESS)
}
