//! Calls the program's factory through `FactoryBridge.java`.
//!
//! Both callbacks are one call: `byte[] call(byte[] group, long slot)`. It returns a zero, or a one
//! and the text of an error. `slot` is 0 for `delete`. For `start`, the bridge passes it to the
//! native method `supply`, together with the state machine.

use jni::objects::{JByteArray, JClass, JObject, JObjectArray};
use jni::sys::jvalue;
use jni::{jni_sig, Env, EnvUnowned};
use libraft::catalog::{CatalogGroup, GroupFactory};
use libraft::lock::Mutex;
use libraft::machine::{MachineError, MachineResult};
use libraft::{GroupOptions, Machine};

use crate::attach;
use crate::boundary::{self, answer};
use crate::catalog::write_group;
use crate::flat::Writer;
use crate::group::read_start;
use crate::java_object::{new_array, JavaObject};
use crate::machine::read_answer;
use crate::storage::OptionStorages;

/// Receives the result of `start`.
type Slot = Mutex<Option<(GroupOptions, Machine)>>;

pub struct JavaFactory {
    bridge: JavaObject,
    /// The storages in the options of the catalog, which ends with its factory.
    pub storages: OptionStorages,
}

impl JavaFactory {
    pub fn new(
        env: &mut Env,
        bridge: &JObject,
        storages: &JObjectArray,
    ) -> jni::errors::Result<JavaFactory> {
        let bridge = JavaObject::new(env, bridge, &jni_sig!("([BJ)[B"))?;
        Ok(JavaFactory { bridge, storages: OptionStorages::new(env, storages)? })
    }

    fn call(&self, group: &CatalogGroup, slot: Option<&Slot>) -> MachineResult<()> {
        let mut writer = Writer::default();
        write_group(&mut writer, group);
        let slot = slot.map_or(0, |slot| std::ptr::from_ref(slot) as i64);
        let answer = attach::with_env(|env| {
            let group = new_array(env, &writer.finish())?;
            // SAFETY: `new` names these types.
            unsafe { self.bridge.call(env, &[jvalue { l: group.as_raw() }, jvalue { j: slot }]) }
        });
        let broken = |error| MachineError::new(format!("the factory could not be called: {error}"));
        read_answer(&answer.map_err(broken)?.unwrap_or_default()).map(drop)
    }
}

impl GroupFactory for JavaFactory {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        let slot = Slot::default();
        self.call(group, Some(&slot))?;
        let supplied = slot.lock().take();
        supplied.ok_or_else(|| MachineError::new("the bridge has supplied no state machine"))
    }

    fn delete(&self, group: &CatalogGroup) -> MachineResult<()> {
        self.call(group, None)
    }
}

/// Takes the result of `start`. Answers with the limit on the group's pending calls.
#[no_mangle]
pub extern "system" fn Java_io_libraft_FactoryBridge_supply<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    slot: i64,
    options: JByteArray<'local>,
    storages: JObjectArray<'local>,
    bridge: JObject<'local>,
    kind: i32,
    quick: bool,
) -> JByteArray<'local> {
    answer(env, |env| {
        let (options, machine) = read_start(env, &options, &storages, &bridge, kind, quick)?;
        let mut data = boundary::data();
        data.long(options.pending_count_max);
        // SAFETY: the bridge calls this only within the call that has lent it the slot.
        let slot: &Slot = unsafe { boundary::borrow(slot) };
        *slot.lock() = Some((options, machine));
        Ok(Some(data))
    })
}
