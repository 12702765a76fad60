//! A store on other hosts. The client stays with one member for as long as that answers and is
//! ready, and learns the others from it.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::route::{call, Backend};
use super::{Client, Closer, Pauses};
use crate::store::request::{content, handler_name, Answer, Request};
use crate::store::waiting::{detach, unless, Deadline};
use crate::{Code, ControlClient, Endpoints, Error, GroupId, Result, Scheduler};

/// How often the member is asked whether it is ready.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// A node hangs if it takes longer for such an answer, or for a step of connecting.
const PATIENCE: Duration = Duration::from_secs(2);

pub(in crate::store) struct Remote {
    endpoints: Endpoints,
    group_id: GroupId,
}

struct Contact {
    control: Arc<ControlClient>,
    address: String,
    is_ready: bool,
}

impl Remote {
    pub fn new(mut addresses: Vec<String>, key: &str, group_id: GroupId) -> Result<Arc<Remote>> {
        // Clients that were given the same list spread over the members.
        let turn = std::process::id() as usize % addresses.len().max(1);
        addresses.rotate_left(turn);
        Ok(Arc::new(Remote { endpoints: Endpoints::new(addresses, key)?, group_id }))
    }

    /// A client that has reached a member. Blocks.
    pub fn open(self: Arc<Remote>) -> Result<Arc<Client>> {
        Client::open(Client::of_remote()?, |closer| async move {
            let client = closer.client.clone();
            let (deadline, mut pauses) = (client.deadline(), Pauses::new(&client.scheduler));
            let contact = loop {
                match self.find(&client.scheduler, None).await {
                    Err(error) if may_pass(&error) && pauses.next(deadline).await => {}
                    found => break found?,
                }
            };
            client.route.set(Backend::Remote(contact.control.clone()));
            detach(&client.scheduler, self.supervise(closer, Some(contact)));
            Ok(())
        })
    }

    /// For a forked child: a client whose calls wait until it has reached a member.
    pub fn reopen(self: Arc<Remote>, is_closing: bool) -> Result<Arc<Client>> {
        let (client, closer) = Client::of_remote()?;
        if is_closing {
            client.closing.set();
        }
        detach(&client.scheduler, self.supervise(closer, None));
        Ok(client)
    }

    /// Keeps the client connected, until it closes.
    async fn supervise(self: Arc<Remote>, closer: Closer, contact: Option<Contact>) {
        let (client, stop) = (closer.client.clone(), closer.into_latch());
        let _ = unless(stop.wait(), self.stay_connected(&client, contact)).await;
        if let Some(Backend::Remote(control)) = client.route.backend() {
            control.close();
        }
        client.finish_close(Ok(()));
    }

    async fn stay_connected(self: &Arc<Remote>, client: &Client, mut next: Option<Contact>) {
        loop {
            let contact = match next.take() {
                Some(contact) => contact,
                None => self.find_again(client).await,
            };
            client.route.set(Backend::Remote(contact.control.clone()));
            let left = self.stay_with(&contact, &client.scheduler).await;
            // Calls in flight end with an unknown outcome, and are repeated where that is safe.
            contact.control.close();
            self.endpoints.avoid(&contact.address);
            match left {
                Ok(better) => next = Some(better),
                Err(why) => client.route.interrupt(&format!("{}: {why}", contact.address)),
            }
        }
    }

    /// Meanwhile, calls learn why no member has answered.
    async fn find_again(self: &Arc<Remote>, client: &Client) -> Contact {
        let mut pauses = Pauses::new(&client.scheduler);
        loop {
            match self.find(&client.scheduler, None).await {
                Ok(contact) => return contact,
                Err(error) => client.route.interrupt(&error.message),
            }
            pauses.next(client.within(Some(Duration::MAX))).await;
        }
    }

    /// Fails when the member is lost. Returns another one that is ready, if this one stays unready.
    async fn stay_with(
        self: &Arc<Remote>,
        own: &Contact,
        scheduler: &Scheduler,
    ) -> Result<Contact> {
        let mut was_ready = own.is_ready;
        loop {
            let ended = pin!(async { own.control.closed().await });
            Deadline::after(scheduler, PROBE_INTERVAL).limit(ended).await?;
            let is_ready = self.probe(&own.control, scheduler).await?;
            // A single probe may have met an election.
            if !std::mem::replace(&mut was_ready, is_ready) && !is_ready {
                match self.find(scheduler, Some(&own.address)).await {
                    Ok(other) if other.is_ready => return Ok(other),
                    _ => {}
                }
            }
        }
    }

    /// Tries each address once, also those that it learns meanwhile. Returns the first member that
    /// is ready, or else any: that can still say why calls fail.
    async fn find(self: &Arc<Remote>, scheduler: &Scheduler, but: Option<&str>) -> Result<Contact> {
        let mut tried = Vec::from_iter(but.map(str::to_string));
        let (mut unready, mut errors) = (None, Vec::new());
        while let Some(next) = self.endpoints.addresses().into_iter().find(|it| !tried.contains(it))
        {
            tried.push(next.clone());
            match self.reach(scheduler, next).await {
                Ok(contact) if contact.is_ready => return Ok(contact),
                Ok(contact) => unready = unready.or(Some(contact)),
                Err(error) => errors.push(error),
            }
        }
        unready.ok_or_else(|| {
            let lasting = errors.iter().find(|error| !may_pass(error));
            let causes = Vec::from_iter(errors.iter().map(|error| &*error.message));
            Error::rejected(lasting.map_or(Code::Unreachable, |it| it.code), causes.join("; "))
        })
    }

    async fn reach(self: &Arc<Remote>, scheduler: &Scheduler, address: String) -> Result<Contact> {
        let (remote, dialing, at) = (self.clone(), scheduler.clone(), address.clone());
        let dial = move || {
            let name = handler_name(remote.group_id);
            ControlClient::dial(&dialing, (&remote.endpoints, &at), &name, PATIENCE)
        };
        let control = scheduler.spawn_blocking(dial).await.map_err(|error| match error.code {
            Code::NotFound => {
                let message = format!("{address}: it runs no store as group {}", self.group_id);
                Error::rejected(Code::GroupNotFound, message)
            }
            _ => error,
        })?;
        let is_ready = self.probe(&control, scheduler).await;
        let is_ready = is_ready.map_err(|why| {
            Error::rejected(Code::Unreachable, format!("{address}: {}", why.message))
        })?;
        Ok(Contact { control: Arc::new(control), address, is_ready })
    }

    /// Returns whether the member is ready.
    async fn probe(&self, control: &ControlClient, scheduler: &Scheduler) -> Result<bool> {
        let members = match call(control, scheduler, &Request::Members, PATIENCE).await {
            // The node has answered, although this client has filled its share.
            Err(error) if error.code == Code::Busy => return Ok(true),
            answer => content!(answer, Answer::Members)?,
        };
        // A member that has been emptied, or is still starting, knows no others.
        if !members.addresses.is_empty() {
            self.endpoints.learn(&members.addresses);
        }
        Ok(members.is_ready)
    }
}

/// Whether the nodes may just be starting, or full.
fn may_pass(error: &Error) -> bool {
    matches!(error.code, Code::Unreachable | Code::Busy)
}
