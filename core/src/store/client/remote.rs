//! A store on other hosts. A [`Router`] chooses the member for each attempt.

use std::sync::Arc;
use std::time::Duration;

use super::StoreClient;
use super::route::Backend;
use crate::store::request::StoreRequest;
use crate::store::waiting::detach;
use crate::{CallLimits, Endpoints, GroupId, GroupOptions, Result, Router, Scheduler};

pub(in crate::store) struct Remote {
    pub endpoints: Endpoints,
    pub group_id: GroupId,
}

impl Remote {
    /// A client that has reached a member. Blocks.
    pub fn open(&self, limits: CallLimits) -> Result<Arc<StoreClient>> {
        let (client, router) = self.new_client()?;
        let reaching = client.clone();
        let timeout = limits.timeout().unwrap_or(Duration::MAX);
        let reach = async move {
            let deadline = reaching.within(Some(timeout));
            router.connect(timeout).await?;
            reaching.call(&StoreRequest::Health, deadline).await.map(drop)
        };
        if let Err(error) = client.scheduler.spawn(limits.unless_ended(reach)).wait() {
            // On a thread of the library, this only begins to close.
            let _ = client.scheduler.close_after(client.clone().close()).wait();
            return Err(error);
        }
        Ok(client)
    }

    /// For a forked child: a client whose calls wait until it has reached a member.
    pub fn reopen(&self, is_closing: bool) -> Result<Arc<StoreClient>> {
        let (client, _) = self.new_client()?;
        if is_closing {
            client.closing.set();
        }
        Ok(client)
    }

    fn new_client(&self) -> Result<(Arc<StoreClient>, Arc<Router>)> {
        let scheduler = Scheduler::new()?;
        let router = Router::new(&scheduler, self.endpoints.clone()).inspect_err(|_| {
            let _ = scheduler.close_after(async { Ok(()) }).wait();
        })?;
        let router = Arc::new(router);
        Ok((StoreClient::of_router(scheduler, router.clone(), self.group_id), router))
    }
}

impl StoreClient {
    /// Closing it closes the router.
    pub fn of_router(
        scheduler: Scheduler,
        router: Arc<Router>,
        group_id: GroupId,
    ) -> Arc<StoreClient> {
        let timeout = Duration::from_millis(GroupOptions::default().proposal_timeout_ms);
        let (client, closer) = StoreClient::new(scheduler, timeout, true);
        client.route.set_router(router, group_id);
        client.route.set(Backend::Connected);
        let closing = client.clone();
        detach(&client.scheduler, async move {
            closer.wait().await;
            closing.finish_close(Ok(()));
        });
        client
    }
}
