//! A peer that sends snapshots from an in-memory store.

use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use libraft::internals::disk::MemoryDisk;
use libraft::internals::ids::{RaftId, Uuid};
use libraft::internals::snapshot::{
    Begin, DirectoryStorage, FramedStream, SnapshotPoint, SnapshotSource, SnapshotStore,
    TransferLink, Unlimited, receive_snapshot, send_snapshot,
};

use crate::load::Result;
use crate::node::BLOCK_SIZES;

const SILENCE_MAX: Duration = Duration::from_secs(60);

/// Sends a snapshot to `store`, which receives it like a replica.
pub fn send(store: &SnapshotStore, point: SnapshotPoint, stream: &[u8]) -> Result<()> {
    let storage = DirectoryStorage::open(Arc::new(MemoryDisk::new()), 0)?;
    let peer = SnapshotStore::open(Arc::new(storage), &[], BLOCK_SIZES)?;
    let mut writer = peer.begin(point.clone())?;
    writer.write_all(stream)?;
    writer.finish(Ok(()))?;
    let reader = peer.open_reader(point.group_id, point.snapshot)?;
    let formation = Uuid([1; 16]);
    let leader_term = point.term;
    let begin = Begin {
        formation,
        from: RaftId::new(1),
        to: RaftId::new(2),
        leader_term,
        point,
        stream_bytes: 0,
    };
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let framed = |stream: TcpStream| {
        TransferLink::new(stream, SILENCE_MAX)
            .map(|link| FramedStream::new(link, Arc::new(Unlimited)))
    };
    let ours = framed(TcpStream::connect(listener.local_addr()?)?)?;
    let theirs = framed(listener.accept()?.0)?;
    let sender = std::thread::spawn(move || {
        send_snapshot(theirs, &begin, SnapshotSource::Stored(reader), true, |_| {})
    });
    receive_snapshot(ours, store, |_| Ok(libraft::machine::MachineKind::OnDisk), 1 << 30, |_| {})?;
    sender.join().map_err(|_| "the sender panicked")??;
    Ok(())
}
