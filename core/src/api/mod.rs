//! What a program holds: a [`Node`](node::Node), its [`Group`](group::Group)s, their calls and
//! their events. Operators and clients reach them through the [`server`].

mod drain;
pub mod events;
pub mod group;
pub mod join;
mod keyed;
pub mod node;
mod query;
pub mod server;
