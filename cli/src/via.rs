//! How a command reaches a running node: through its directory, or as a client.

use std::path::PathBuf;
use std::sync::OnceLock;

use clap::Args;
use libraft::control::{Endpoints, Session};
use libraft::{Code, ControlClient, Error, Result, Scheduler, Store};

use crate::timeout::OF_QUESTIONS;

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
    pub fn session(&self) -> Result<Session> {
        match self.local() {
            Some(directory) => Session::open(directory),
            None => self.dial(Session::dial),
        }
    }

    pub fn handler(&self, name: &str) -> Result<ControlClient> {
        let scheduler = Scheduler::new()?;
        match self.local() {
            Some(directory) => ControlClient::connect(&scheduler, directory, name, OF_QUESTIONS),
            None => self.dial(|endpoints, address| {
                ControlClient::dial(&scheduler, (endpoints, address), name, OF_QUESTIONS)
            }),
        }
    }

    pub fn store(&self, group_id: u64) -> Result<Store> {
        match self.local() {
            Some(directory) => Store::attach(directory, group_id),
            None => Store::connect(&self.endpoints, &client_key(), group_id),
        }
    }

    fn local(&self) -> Option<&PathBuf> {
        self.directory.as_ref().filter(|_| self.endpoints.is_empty())
    }

    /// All connections of a command go to one node, for as long as that answers.
    fn dial<T>(&self, dial: impl Fn(&Endpoints, &str) -> Result<T>) -> Result<T> {
        static ENDPOINTS: OnceLock<Result<Endpoints>> = OnceLock::new();
        let endpoints =
            ENDPOINTS.get_or_init(|| Endpoints::new(self.endpoints.clone(), &client_key()));
        let (endpoints, mut causes) = (endpoints.as_ref().map_err(Clone::clone)?, Vec::new());
        for address in endpoints.addresses() {
            match dial(endpoints, &address) {
                Err(it) if matches!(it.code, Code::Unreachable | Code::Busy) => {
                    causes.push(it.message)
                }
                dialed => return dialed,
            }
            endpoints.avoid(&address);
        }
        Err(Error::rejected(Code::Unreachable, causes.join("; ")))
    }
}

fn client_key() -> String {
    std::env::var(KEY_VARIABLE).unwrap_or_default()
}
