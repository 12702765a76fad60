//! Keeps native objects for the Java objects that own them, and drops each one when its owner was
//! garbage-collected.
//!
//! A `Cleaner` for each object would keep its class loader in memory: the cleaner's thread refers
//! to the action, the action to its class, and the class to the loader. If a static field of the
//! loader refers to the owner, the owner would never be collected. The weak references in this
//! module keep nothing alive.

use std::any::Any;

use jni::objects::{JClass, JObject};
use jni::refs::Weak;
use jni::{Env, EnvUnowned};

use crate::boundary;
use libraft::lock::{Mutex, MutexGuard};

/// With fewer objects than this, it is not worth looking for collected owners.
const COUNT_MIN: usize = 64;

static OWNED: Mutex<Owned> = Mutex::new(Owned { objects: Vec::new(), look_at: COUNT_MIN });

struct Owned {
    objects: Vec<(Weak<JObject<'static>>, Box<dyn Any + Send>)>,
    /// The number of objects at which to look for collected owners: twice what was left the last
    /// time.
    look_at: usize,
}

/// Makes a Java object the owner of the object behind the pointer. The native methods of the owner
/// may borrow it, because `this` is not collected while they run. If the JVM runs out of memory,
/// this has no effect.
///
/// # Safety
/// The same as for [`boundary::take_back`], except that `owner` may still use the pointer.
pub unsafe fn give<T: Any + Send>(
    env: &mut Env,
    owner: &JObject,
    pointer: i64,
) -> jni::errors::Result<()> {
    let owner = env.new_weak_ref(owner)?;
    // SAFETY: the caller guarantees it. Moving the box does not move the object in it.
    let object: Box<T> = unsafe { boundary::take_back(pointer) };
    let mut owned = lock();
    owned.objects.push((owner, object));
    let is_time = owned.objects.len() >= owned.look_at;
    drop(owned);
    if is_time {
        drop_orphans(env)?;
    }
    Ok(())
}

/// Drops the objects whose owners were garbage-collected.
fn drop_orphans(env: &Env) -> jni::errors::Result<()> {
    let mut owned = lock();
    let mut orphans = Vec::new();
    let mut index = 0;
    while index < owned.objects.len() {
        if owned.objects[index].0.is_garbage_collected(env)? {
            orphans.push(owned.objects.swap_remove(index));
        } else {
            index += 1;
        }
    }
    owned.look_at = COUNT_MIN.max(2 * owned.objects.len());
    drop(owned);
    // Drop them without the lock, because this begins to close nodes.
    drop(orphans);
    Ok(())
}

fn lock() -> MutexGuard<'static, Owned> {
    OWNED.lock()
}

/// Called when a node was garbage-collected.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeNode_dropOrphans<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
) {
    boundary::run(env, |env| drop_orphans(env));
}
