//! What a program holds: a [`Node`](node::Node), and its [`Group`](group::Group)s.
//! Operators reach both through [`control`].

pub mod control;
pub mod group;
pub mod node;
