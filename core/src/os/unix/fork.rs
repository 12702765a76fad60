//! Detects forks, and closes descriptors that a forked child must not inherit.
//!
//! A child shares its parent's sockets and `flock` locks until it exits or calls exec. It would
//! keep a killed parent's directory locked, its port bound and its connections open. Linux has no
//! `FD_CLOFORK`, so a fork handler closes the descriptors that [`CloseOnFork`] has registered.
//! `posix_spawn` and `vfork` run no handlers; close-on-exec covers them.

use std::cell::Cell;
use std::fs::File;
use std::io;
use std::mem::{ManuallyDrop, MaybeUninit};
use std::ops::{Deref, DerefMut};
use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use crate::os::lock::{Mutex, MutexGuard};

/// The number of forks between the first process that called this function and the current one. An
/// object that records it can tell later whether it was inherited. Takes no lock after the first
/// call, and does not restrict what a child may do.
pub fn fork_generation() -> u64 {
    install_handlers();
    GENERATION.load(Ordering::Relaxed)
}

pub type ForkHandler = Option<unsafe extern "C" fn()>;

/// Installs handlers that run around every fork. Returns false if there is no memory for them.
///
/// # Safety
/// `in_child` does only what is allowed between a fork and an exec.
pub unsafe fn at_fork(before: ForkHandler, in_parent: ForkHandler, in_child: ForkHandler) -> bool {
    // SAFETY: the caller vouches for the handlers.
    unsafe { libc::pthread_atfork(before, in_parent, in_child) == 0 }
}

/// A socket or file that is closed in a forked child. There its number refers to an unconnected
/// socket, so that every use fails instead of reaching a file that the child has opened. A
/// duplicate needs a wrapper of its own, which `Stream::try_clone` provides.
#[derive(Debug)]
pub struct CloseOnFork<T: AsFd> {
    inner: ManuallyDrop<T>,
    generation: u64,
}

/// A fork waits for this lock, so it sees each descriptor either open and registered, or neither.
static REGISTRY: Mutex<Vec<Registered>> = Mutex::new(Vec::new());
static GENERATION: AtomicU64 = AtomicU64::new(0);

type Registry = MutexGuard<'static, Vec<Registered>>;

#[derive(Clone, Copy)]
struct Registered {
    descriptor: RawFd,
    /// If set, the child closes all its descriptors of this file.
    file: Option<FileId>,
}

type FileId = (libc::dev_t, libc::ino_t);

impl<T: AsFd> CloseOnFork<T> {
    /// Creates a descriptor while no fork can happen. `create` must not block, log or use another
    /// `CloseOnFork` constructor: create a socket here, and bind or connect it afterwards.
    pub fn create(create: impl FnOnce() -> io::Result<T>) -> io::Result<CloseOnFork<T>> {
        let mut registry = registry();
        Ok(CloseOnFork::register(&mut registry, create()?, None))
    }

    /// Takes over an existing descriptor. A child that was forked earlier keeps its copy.
    pub fn adopt(inner: T) -> CloseOnFork<T> {
        CloseOnFork::register(&mut registry(), inner, None)
    }

    /// Whether this process is a forked child of the one that owns the descriptor.
    pub fn is_inherited(&self) -> bool {
        self.generation != GENERATION.load(Ordering::Relaxed)
    }

    /// The same descriptor as another type.
    pub fn convert<U: AsFd + From<OwnedFd>>(self) -> CloseOnFork<U>
    where
        T: Into<OwnedFd>,
    {
        let mut this = ManuallyDrop::new(self);
        // SAFETY: `this` is never dropped, and its `inner` is not used again.
        let descriptor: OwnedFd = unsafe { ManuallyDrop::take(&mut this.inner) }.into();
        CloseOnFork { inner: ManuallyDrop::new(descriptor.into()), generation: this.generation }
    }

    fn register(registry: &mut Registry, inner: T, file: Option<FileId>) -> CloseOnFork<T> {
        registry.push(Registered { descriptor: inner.as_fd().as_raw_fd(), file });
        let generation = GENERATION.load(Ordering::Relaxed);
        CloseOnFork { inner: ManuallyDrop::new(inner), generation }
    }
}

impl CloseOnFork<File> {
    /// Opens a file that will be locked. While it is open, a child closes every descriptor of that
    /// file, including those that another library has opened. `open` may block.
    pub fn open_file(mut open: impl FnMut() -> io::Result<File>) -> io::Result<CloseOnFork<File>> {
        let mut open_and_register = || {
            let file = open()?;
            let id = file_id(file.as_raw_fd()).ok_or_else(io::Error::last_os_error)?;
            Ok::<_, io::Error>(CloseOnFork::register(&mut registry(), file, Some(id)))
        };
        // A child may inherit the first descriptor before it is registered, but not the second.
        let _first = open_and_register()?;
        open_and_register()
    }
}

impl<T: AsFd> Drop for CloseOnFork<T> {
    fn drop(&mut self) {
        // A child may have closed all its descriptors, and reused this number.
        if self.is_inherited() {
            return;
        }
        let descriptor = self.inner.as_fd().as_raw_fd();
        let mut registry = registry();
        registry.retain(|registered| registered.descriptor != descriptor);
        // SAFETY: `inner` is not used again.
        unsafe { ManuallyDrop::drop(&mut self.inner) };
    }
}

impl<T: AsFd> Deref for CloseOnFork<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.inner
    }
}

/// The value must not be replaced: the registry has its number.
impl<T: AsFd> DerefMut for CloseOnFork<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.inner
    }
}

impl<T: AsFd> AsFd for CloseOnFork<T> {
    fn as_fd(&self) -> std::os::fd::BorrowedFd<'_> {
        self.inner.as_fd()
    }
}

fn registry() -> Registry {
    install_handlers();
    REGISTRY.lock()
}

/// A `Once` could be inherited while it is running. Without one, two threads may both install the
/// handlers, which these tolerate.
fn install_handlers() {
    static INSTALLED: AtomicBool = AtomicBool::new(false);
    if INSTALLED.load(Ordering::Acquire) {
        return;
    }
    // SAFETY: the handler of the child makes only system calls, and does not allocate. If there is
    // no memory for the handlers, the next call tries again.
    if unsafe { at_fork(Some(before_fork), Some(in_parent), Some(in_child)) } {
        INSTALLED.store(true, Ordering::Release);
    }
}

thread_local! {
    /// The lock of a thread that is forking. It has no destructor, so it also works while the
    /// thread exits.
    static HELD: Cell<Option<ManuallyDrop<Registry>>> = const { Cell::new(None) };
}

extern "C" fn before_fork() {
    HELD.set(HELD.take().or_else(|| Some(ManuallyDrop::new(REGISTRY.lock()))));
}

extern "C" fn in_parent() {
    drop(HELD.take().map(ManuallyDrop::into_inner));
}

extern "C" fn in_child() {
    let Some(mut registry) = HELD.take().map(ManuallyDrop::into_inner) else { return };
    GENERATION.fetch_add(1, Ordering::Relaxed);
    for registered in registry.iter() {
        disconnect(registered.descriptor);
    }
    if registry.iter().any(|registered| registered.file.is_some()) {
        for_each_descriptor(|descriptor| {
            let id = file_id(descriptor);
            if id.is_some() && registry.iter().any(|registered| registered.file == id) {
                disconnect(descriptor);
            }
        });
    }
    registry.clear();
}

/// Replaces a descriptor with an unconnected socket. It is closed first, since the process may
/// have no other number left.
fn disconnect(descriptor: RawFd) {
    // SAFETY: these calls take no pointers. The child has only this thread, so nothing uses the
    // number before it is valid again.
    unsafe {
        libc::close(descriptor);
        let socket = libc::socket(libc::AF_UNIX, libc::SOCK_STREAM, 0);
        if socket >= 0 && socket != descriptor {
            libc::dup2(socket, descriptor);
            libc::close(socket);
        }
        libc::fcntl(descriptor, libc::F_SETFD, libc::FD_CLOEXEC);
    }
}

fn file_id(descriptor: RawFd) -> Option<FileId> {
    let mut status = MaybeUninit::<libc::stat>::uninit();
    // SAFETY: `status` is valid for writing, and is initialised if the call succeeds.
    let status = unsafe {
        (libc::fstat(descriptor, status.as_mut_ptr()) == 0).then(|| status.assume_init())
    }?;
    Some((status.st_dev, status.st_ino))
}

/// Visits all open descriptors, and possibly other numbers, without allocating memory.
pub(super) fn for_each_descriptor(visit: impl Fn(RawFd)) {
    /// Linux's default for `fs.nr_open`.
    const DESCRIPTORS_MAX: u64 = 1 << 20;

    #[cfg(target_os = "linux")]
    {
        use rustix::fs::{Mode, OFlags, RawDir, open};
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        if let Ok(folder) = open(c"/proc/self/fd", flags, Mode::empty()) {
            let mut buffer = [MaybeUninit::uninit(); 2048];
            let own = folder.as_raw_fd();
            let mut entries = RawDir::new(folder, &mut buffer);
            while let Some(Ok(entry)) = entries.next() {
                let name = entry.file_name().to_str().ok();
                if let Some(descriptor) = name.and_then(|name| name.parse().ok())
                    && descriptor != own
                {
                    visit(descriptor);
                }
            }
            return;
        }
    }
    // Without /proc, or without a free descriptor, try every number.
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    for descriptor in 0..limit.unwrap_or(u64::MAX).min(DESCRIPTORS_MAX) as RawFd {
        visit(descriptor);
    }
}
