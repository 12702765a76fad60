//! Reads options and membership changes from JavaScript. `lib/options.ts` has checked their types.

use std::path::PathBuf;
use std::sync::Arc;

use libraft::ids::Uuid;
use libraft::{Change, ChangeKind, Code, Connector, Error, InitialMember, Result, Storage};
use napi::bindgen_prelude::{BigInt, ClassInstance, Either, FromNapiValue, Object};
use napi_derive::napi;

use crate::connector::NativeConnector;
use crate::storage::NativeStorage;

/// Sets an option to the property with this name. Without such a property, the option keeps its
/// value.
pub fn read<T: Property>(given: &Object<'_>, name: &str, option: &mut T) -> Result<()> {
    if let Some(value) = T::get(given, name)? {
        *option = value;
    }
    Ok(())
}

/// A type that options of the core can have.
pub trait Property: Sized {
    /// Returns None if the program did not set the property.
    fn get(given: &Object<'_>, name: &str) -> Result<Option<Self>>;
}

fn property<T: FromNapiValue>(given: &Object<'_>, name: &str) -> Result<Option<T>> {
    given.get(name).map_err(|error| invalid(format!("`{name}`: {}", error.reason)))
}

macro_rules! as_it_is {
    ($($type:ty),*) => {$(
        impl Property for $type {
            fn get(given: &Object<'_>, name: &str) -> Result<Option<$type>> {
                property(given, name)
            }
        }
    )*};
}

as_it_is!(bool, i64, String, Vec<String>);

impl Property for PathBuf {
    fn get(given: &Object<'_>, name: &str) -> Result<Option<PathBuf>> {
        Ok(String::get(given, name)?.map(PathBuf::from))
    }
}

impl Property for Option<PathBuf> {
    fn get(given: &Object<'_>, name: &str) -> Result<Option<Option<PathBuf>>> {
        Ok(PathBuf::get(given, name)?.map(Some))
    }
}

impl Property for Option<Arc<dyn Storage>> {
    fn get(given: &Object<'_>, name: &str) -> Result<Option<Option<Arc<dyn Storage>>>> {
        let storage: Option<ClassInstance<'_, NativeStorage>> = property(given, name)?;
        Ok(storage.map(|storage| Some(storage.storage.clone())))
    }
}

impl Property for Option<Arc<dyn Connector>> {
    fn get(given: &Object<'_>, name: &str) -> Result<Option<Option<Arc<dyn Connector>>>> {
        let native: Option<ClassInstance<'_, NativeConnector>> = property(given, name)?;
        Ok(native.map(|native| Some(native.connector.clone())))
    }
}

/// Ids are `bigint` in JavaScript, sizes are numbers.
impl Property for u64 {
    fn get(given: &Object<'_>, name: &str) -> Result<Option<u64>> {
        let value = match property(given, name)? {
            None => return Ok(None),
            Some(Either::A(value)) => id(name, &value)?,
            Some(Either::B(value)) => size(name, value)?,
        };
        Ok(Some(value))
    }
}

impl Property for Vec<InitialMember> {
    fn get(given: &Object<'_>, name: &str) -> Result<Option<Vec<InitialMember>>> {
        let members: Option<Vec<NativeInitialMember>> = property(given, name)?;
        let member = |member: NativeInitialMember| {
            let node_id = id("nodeId", &member.node_id)?;
            Ok(InitialMember { node_id, address: member.address })
        };
        members.map(|members| members.into_iter().map(member).collect()).transpose()
    }
}

#[napi(object, object_to_js = false)]
pub struct NativeInitialMember {
    pub node_id: BigInt,
    pub address: String,
}

/// One step of a membership change.
#[napi(object, object_to_js = false)]
pub struct NativeChange {
    pub kind: String,
    pub node_id: BigInt,
    pub address: Option<String>,
    pub incarnation: Option<String>,
    pub force: Option<bool>,
}

impl NativeChange {
    pub fn into_change(self) -> Result<Change> {
        let kind = match self.kind.as_str() {
            "add-learner" => ChangeKind::AddLearner,
            "add-voter" => ChangeKind::AddVoter,
            "promote" => ChangeKind::Promote,
            "demote" => ChangeKind::Demote,
            "remove" => ChangeKind::Remove,
            "set-address" => ChangeKind::SetAddress,
            other => return Err(invalid(format!("there is no membership change '{other}'"))),
        };
        Ok(Change {
            address: self.address.unwrap_or_default(),
            incarnation: self.incarnation.map_or(Ok(Uuid::NIL), |text| text.parse())?,
            force: self.force.unwrap_or_default(),
            ..Change::new(kind, id("nodeId", &self.node_id)?)
        })
    }
}

/// A `bigint` as an id.
pub fn id(name: &str, value: &BigInt) -> Result<u64> {
    match value.get_u64() {
        (false, id, true) => Ok(id),
        _ => Err(invalid(format!("`{name}` must be between 0 and 2^64 - 1"))),
    }
}

pub fn size(name: &str, value: i64) -> Result<u64> {
    let negative = |_| invalid(format!("`{name}` is {value}, but must not be negative"));
    u64::try_from(value).map_err(negative)
}

pub fn invalid(message: impl Into<String>) -> Error {
    Error::rejected(Code::InvalidArgument, message)
}
