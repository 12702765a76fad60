//! What a program holds: a [`Node`](node::Node), its [`Group`](group::Group)s, their calls and
//! their events. Operators reach them through [`control`].

pub mod canceller;
pub mod control;
pub mod events;
pub mod group;
pub mod node;
pub mod pending;
pub mod scheduler;
