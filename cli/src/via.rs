//! How a command reaches a running node: through its directory, or as a client.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use libraft::internals::control::{ControlSession, Endpoints};
use libraft::internals::lock::Mutex;
use libraft::internals::{ControlClient, Scheduler};
use libraft::{Client, Result, Store};

use crate::result::CliResult;

/// The timeout of commands that only query a node.
pub const OF_QUESTIONS: Duration = Duration::from_secs(10);

const KEY_VARIABLE: &str = "LIBRAFT_CLIENT_KEY";

#[derive(Args, Clone)]
#[group(required = true, multiple = true)]
pub struct Via {
    /// The data directory of the node
    #[arg(short, long, env = "LIBRAFT_DIRECTORY", value_name = "DIR")]
    pub directory: Option<PathBuf>,
    /// Instead, the addresses of nodes: the first that answers is asked
    ///
    /// The variable LIBRAFT_CLIENT_KEY has the key from `client-key`, or the path of its file.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    pub endpoints: Vec<String>,
}

impl Via {
    pub fn session(&self) -> Result<ControlSession> {
        match self.local() {
            Some(directory) => ControlSession::open(directory),
            None => ControlSession::dial(Endpoints::new(&self.endpoints, &client_key())?),
        }
    }

    pub fn handler(&self, name: &str) -> CliResult<Result<ControlClient>> {
        Ok(match self.local() {
            Some(directory) => {
                ControlClient::connect(&Scheduler::new()?, directory, name, OF_QUESTIONS)
            }
            None => session(self)?.handler(name, OF_QUESTIONS),
        })
    }

    pub fn store(&self, group_id: u64) -> Result<Store> {
        match self.local() {
            Some(directory) => Store::attach(directory, group_id),
            None => Store::connect_timeout(&self.endpoints, &client_key(), group_id, OF_QUESTIONS),
        }
    }

    pub fn client(&self) -> Result<Client> {
        match self.local() {
            Some(directory) => Client::attach(directory),
            None => Client::connect_timeout(&self.endpoints, &client_key(), OF_QUESTIONS),
        }
    }

    fn local(&self) -> Option<&PathBuf> {
        if self.endpoints.is_empty() { self.directory.as_ref() } else { None }
    }
}

/// A command asks one node, and its threads share one connection for as long as that lasts.
pub fn session(via: &Via) -> CliResult<Arc<ControlSession>> {
    static SESSION: Mutex<Option<Arc<ControlSession>>> = Mutex::new(None);
    match &mut *SESSION.lock() {
        Some(session) if !session.has_ended() => Ok(session.clone()),
        ended => Ok(ended.insert(Arc::new(via.session()?)).clone()),
    }
}

fn client_key() -> String {
    std::env::var(KEY_VARIABLE).unwrap_or_default()
}
