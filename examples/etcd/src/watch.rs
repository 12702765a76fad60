//! The service `Watch`. A stream carries many watches, each a cursor over the store's history. One
//! task sends all responses of a stream, so that a progress response cannot overtake an event.

use std::collections::BTreeMap;
use std::time::Duration;

use libraft::store::{Changes, EventKind, KeyRange, Revision};
use libraft::{Bytes, Canceller, Code};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use crate::errors::{COMPACTED, to_status};
use crate::proto::{watch_server::Watch, *};
use crate::range::key_range;
use crate::server::{Replies, Reply, Server};

/// In a progress response, it means all watches of the stream.
const NO_WATCH: i64 = -1;
/// The cursors of a slow client fall behind, and nothing else is queued for it.
const QUEUED_RESPONSES_MAX: usize = 4;
const RETRY_PAUSE: Duration = Duration::from_millis(50);

#[tonic::async_trait]
impl Watch for Server {
    type WatchStream = Replies<WatchResponse>;

    async fn watch(&self, request: Request<Streaming<WatchRequest>>) -> Reply<Self::WatchStream> {
        let (responses, receiver) = mpsc::channel(QUEUED_RESPONSES_MAX);
        let mut session = Session {
            server: self.clone(),
            responses,
            requires_leader: request.metadata().get("hasleader").is_some_and(|it| it == "true"),
            cursors: BTreeMap::new(),
            waits: JoinSet::new(),
            next_id: 0,
        };
        tokio::spawn(async move {
            if let Err(status) = session.run(request.into_inner()).await {
                // The client may have gone.
                let _ = session.responses.send(Err(status)).await;
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(receiver))))
    }
}

/// One stream.
struct Session {
    server: Server,
    responses: mpsc::Sender<Result<WatchResponse, Status>>,
    /// Whether the stream ends when this member is cut off, so that the client tries another.
    requires_leader: bool,
    cursors: BTreeMap<i64, Cursor>,
    /// One for each cursor.
    waits: JoinSet<(i64, libraft::Result<Changes>)>,
    next_id: i64,
}

struct Cursor {
    request: WatchCreateRequest,
    range: KeyRange,
    /// The events through this revision have been sent.
    sent: Revision,
    /// The cursor's wait, and the revision after which it reads. A client may reuse the id of a
    /// watch, so the id does not identify the wait.
    wait: Option<(tokio::task::Id, Revision)>,
    canceller: Option<Canceller>,
}

impl Drop for Cursor {
    fn drop(&mut self) {
        if let Some(canceller) = &self.canceller {
            canceller.cancel();
        }
    }
}

impl Session {
    async fn run(&mut self, mut requests: Streaming<WatchRequest>) -> Result<(), Status> {
        // A client that has sent its last request still receives events.
        let mut has_requests = true;
        loop {
            tokio::select! {
                request = requests.message(), if has_requests => match request? {
                    Some(request) => self.on_request(request).await?,
                    None => has_requests = false,
                },
                Some(joined) = self.waits.join_next_with_id() => {
                    let (task, (id, changes)) =
                        joined.map_err(|error| Status::internal(error.to_string()))?;
                    self.on_changes(id, task, changes).await?;
                }
                () = self.responses.closed() => return Ok(()),
            }
        }
    }

    async fn on_request(&mut self, request: WatchRequest) -> Result<(), Status> {
        match request.request {
            Some(WatchAction::Create(request)) => self.create(request).await,
            Some(WatchAction::Cancel(request)) => self.cancel(request.watch_id, 0).await,
            Some(WatchAction::Progress(_)) => self.report_progress().await,
            None => Ok(()),
        }
    }

    async fn create(&mut self, mut request: WatchCreateRequest) -> Result<(), Status> {
        if request.key.is_empty() {
            request.key = Bytes::from_static(&[0]);
        }
        let range = key_range(&request.key, &request.range_end)?;
        let (revision, sent) = match request.start_revision {
            0 => self.server.store.revision().await.map(|now| (now, now)).map_err(to_status)?,
            start => (self.server.applied().await?.revision, start.max(1) as u64 - 1),
        };
        let created = WatchResponse { created: true, ..self.response(NO_WATCH, revision) };
        if let Some(reason) = self.refusal(&request, &range) {
            let cancel_reason = reason.into();
            return self.send(WatchResponse { canceled: true, cancel_reason, ..created }).await;
        }
        let watch_id = if request.watch_id == 0 { self.unused_id() } else { request.watch_id };
        let cursor = Cursor { request, range, sent, wait: None, canceller: None };
        self.cursors.insert(watch_id, cursor);
        self.wait(watch_id, Duration::ZERO);
        self.send(WatchResponse { watch_id, ..created }).await
    }

    fn refusal(&self, request: &WatchCreateRequest, range: &KeyRange) -> Option<&'static str> {
        if request.start_revision < 0 {
            Some(COMPACTED)
        } else if matches!(range, KeyRange::Between(start, end) if start == end) {
            Some("mvcc: watcher range is empty")
        } else if request.watch_id != 0 && self.cursors.contains_key(&request.watch_id) {
            Some("mvcc: duplicate watch ID provided on the WatchStream")
        } else {
            None
        }
    }

    fn unused_id(&mut self) -> i64 {
        while self.cursors.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        self.next_id - 1
    }

    /// `compact_revision` is 0 unless the watch has fallen behind the history.
    async fn cancel(&mut self, id: i64, compact_revision: i64) -> Result<(), Status> {
        if self.cursors.remove(&id).is_none() {
            return Ok(());
        }
        let response = self.response(id, self.server.applied().await?.revision);
        self.send(WatchResponse { canceled: true, compact_revision, ..response }).await
    }

    fn wait(&mut self, id: i64, pause: Duration) {
        let Some(cursor) = self.cursors.get_mut(&id) else { return };
        let timeout = self.server.progress_interval;
        let changes = self.server.store.changes(cursor.range.clone(), cursor.sent, timeout);
        let (changes, canceller) = changes.cancellable();
        cursor.canceller = Some(canceller);
        let task = self.waits.spawn(async move {
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
            (id, changes.await)
        });
        cursor.wait = Some((task.id(), cursor.sent));
    }

    async fn on_changes(
        &mut self,
        id: i64,
        task: tokio::task::Id,
        changes: libraft::Result<Changes>,
    ) -> Result<(), Status> {
        let Some(cursor) = self.cursors.get(&id) else { return Ok(()) };
        let Some((_, after)) = cursor.wait.filter(|(current, _)| *current == task) else {
            return Ok(());
        };
        let mut pause = Duration::ZERO;
        match changes {
            Ok(changes) => {
                let wants_progress = changes.events.is_empty() && cursor.request.progress_notify;
                let sent = self.deliver(id, changes).await?;
                // A watch that starts in the future has no progress yet (etcd #20221).
                if wants_progress && sent <= self.server.applied().await?.revision {
                    self.send(self.response(id, sent)).await?;
                }
            }
            // A progress request has moved the cursor meanwhile, perhaps past the compaction.
            Err(error) if error.code == Code::Compacted && after < cursor.sent => {}
            Err(error) if error.code == Code::Compacted => {
                let compacted = self.server.applied().await?.compacted_revision;
                return self.cancel(id, compacted as i64).await;
            }
            Err(error) if error.retriable() && !self.requires_leader => pause = RETRY_PAUSE,
            Err(error) => return Err(to_status(error)),
        }
        self.wait(id, pause);
        Ok(())
    }

    /// Sends the events that the watch has not had yet. Returns its new position.
    async fn deliver(&mut self, id: i64, changes: Changes) -> Result<Revision, Status> {
        let Some(cursor) = self.cursors.get_mut(&id) else { return Ok(changes.revision) };
        let unsent = changes.events.into_iter().filter(|it| it.item.mod_revision > cursor.sent);
        let events: Vec<_> = unsent.filter_map(|event| to_event(event, &cursor.request)).collect();
        let sent = cursor.sent.max(changes.revision);
        cursor.sent = sent;
        if !events.is_empty() {
            self.send(WatchResponse { events, ..self.response(id, sent) }).await?;
        }
        Ok(sent)
    }

    /// Brings all watches to exactly one revision, and reports it. As in etcd, there is no response
    /// if a watch cannot be brought there, and the client asks again.
    async fn report_progress(&mut self) -> Result<(), Status> {
        let target = self.server.applied().await?.revision;
        let cursors = self.cursors.iter().map(|(id, it)| (*id, it.range.clone(), it.sent));
        for (id, range, mut sent) in cursors.collect::<Vec<_>>() {
            while sent < target {
                let changes = self.server.store.changes(range.clone(), sent, Duration::ZERO);
                // The cursor's own wait reports an error that lasts.
                let Ok(mut changes) = changes.await else { return Ok(()) };
                changes.events.retain(|event| event.item.mod_revision <= target);
                changes.revision = changes.revision.min(target);
                sent = self.deliver(id, changes).await?;
            }
            if sent > target {
                return Ok(());
            }
        }
        self.send(self.response(NO_WATCH, target)).await
    }

    fn response(&self, watch_id: i64, revision: Revision) -> WatchResponse {
        WatchResponse { header: self.server.header(revision), watch_id, ..Default::default() }
    }

    async fn send(&self, response: WatchResponse) -> Result<(), Status> {
        self.responses.send(Ok(response)).await.map_err(|_| Status::cancelled("the client is gone"))
    }
}

/// `None` if the watch filters it out.
fn to_event(event: libraft::store::Event, watch: &WatchCreateRequest) -> Option<Event> {
    let (kind, filter) = match event.kind {
        EventKind::Put => (EventType::Put, Filter::NoPut),
        EventKind::Delete => (EventType::Delete, Filter::NoDelete),
    };
    (!watch.filters.contains(&filter.into())).then(|| Event {
        kind: kind.into(),
        kv: Some(event.item.into()),
        prev_kv: if watch.prev_kv { event.previous.map(KeyValue::from) } else { None },
    })
}
