//! Generated from core/src/types/error.rs by `make generate`: edit that file.

use libraft::{Leader, Outcome};
use napi_derive::napi;

#[napi(object, object_from_js = false)]
pub struct NativeLeader {
    pub node_id: u64,
    pub address: String,
}

impl From<Leader> for NativeLeader {
    fn from(value: Leader) -> NativeLeader {
        NativeLeader { node_id: value.node_id, address: value.address }
    }
}

pub fn outcome_name(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Applied => "applied",
        Outcome::Rejected => "rejected",
        Outcome::Unknown => "unknown",
    }
}
