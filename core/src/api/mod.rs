//! What a program holds: a [`Node`](node::Node), its [`Group`](group::Group)s, their calls and
//! their events. Operators and each [`Client`](client::Client) reach them through [`control`].

pub mod canceller;
pub mod client;
pub mod control;
mod drain;
pub mod events;
pub mod group;
pub mod join;
mod keyed;
pub mod node;
pub mod pending;
mod query;
pub mod query_watch;
pub mod scheduler;
