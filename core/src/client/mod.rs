//! Calls a group on whichever member serves it, from any process.
//!
//! | part | is |
//! |---|---|
//! | `handle.rs`, `query_watch.rs` | what a program holds |
//! | `session.rs` | what `raftctl` holds: one connection to one node |
//! | `attempts.rs` | when a call is repeated. Stores and members use it too |
//! | `keyed.rs` | what an idempotency key adds to that |
//! | `router.rs`, `search.rs` | the choice of a member for each attempt |
//! | `history.rs` | the choice among the histories of a group id |
//! | `race.rs` | whom a client dials and asks, and when |
//! | `connections.rs`, `endpoints.rs` | its connections, and how it connects from another host |
//! | `shared_work.rs` | the dials and searches that its calls share |

mod attempts;
mod connections;
mod endpoints;
mod handle;
mod history;
mod keyed;
mod query_watch;
mod race;
mod router;
mod search;
mod session;
mod shared_work;

pub use self::attempts::{Attempts, CallKind, RetryBackoff, RetryScope, shortly_before};
pub(crate) use self::connections::{Connections, OwnNode};
pub(crate) use self::endpoints::Tcp;
pub use self::endpoints::{Endpoints, Network};
pub use self::handle::Client;
pub(crate) use self::keyed::{KeyedCall, hash_start};
pub use self::query_watch::QueryWatch;
pub(crate) use self::query_watch::{WatchStep, Watched};
pub use self::router::Router;
pub use self::session::{ControlClient, ControlSession};
