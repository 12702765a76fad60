//! What a program holds: a [`Node`](node::Node), and its [`Group`](group::Group)s.

pub mod group;
pub mod node;
