//! The native methods of `NativeBackup.java`.

use jni::objects::{JByteArray, JClass, JObject};
use jni::EnvUnowned;
use libraft::{backup, Backup};

use crate::boundary::{self, answer};
use crate::flat::Writer;
use crate::storage::from_bridge;

pub fn write(writer: &mut Writer, backup: &Backup) {
    writer.long(backup.group_id);
    writer.long(backup.index);
    writer.long(backup.term);
    writer.long(backup.bytes);
    writer.long(backup.written_bytes);
}

/// Answers with a backup, or with null if there is none.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeBackup_find<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    archive: JObject<'local>,
    group_id: i64,
    before_index: i64,
    verify: bool,
) -> JByteArray<'local> {
    answer(env, |env| {
        let archive = from_bridge(env, &archive)?;
        let found = backup::find(&*archive, group_id as u64, before_index as u64, verify)?;
        Ok(found.map(|backup| {
            let mut data = boundary::data();
            write(&mut data, &backup);
            data
        }))
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeBackup_remove<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    archive: JObject<'local>,
    group_id: i64,
    index: i64,
) -> JByteArray<'local> {
    answer(env, |env| {
        let archive = from_bridge(env, &archive)?;
        backup::remove(&*archive, group_id as u64, index as u64)?;
        Ok(None)
    })
}

/// Answers with an item after another: 1 and a backup, or 0 and a problem.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeBackup_list<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    archive: JObject<'local>,
) -> JByteArray<'local> {
    answer(env, |env| {
        let archive = from_bridge(env, &archive)?;
        let mut data = boundary::data();
        for item in backup::list(&*archive)? {
            data.byte(u8::from(item.is_ok()));
            match item {
                Ok(item) => {
                    data.text(&item.cluster);
                    data.text(&item.formation.to_string());
                    data.long(item.made_at_seconds);
                    write(&mut data, &item.backup);
                }
                Err(problem) => data.text(&problem.message),
            }
        }
        Ok(Some(data))
    })
}

/// Answers with the number of blocks removed.
#[no_mangle]
pub extern "system" fn Java_io_libraft_NativeBackup_prune<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    archive: JObject<'local>,
) -> JByteArray<'local> {
    answer(env, |env| {
        let archive = from_bridge(env, &archive)?;
        let mut data = boundary::data();
        data.long(backup::prune(&*archive, &mut |_, _| ())?);
        Ok(Some(data))
    })
}
