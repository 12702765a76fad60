//! The code that `make generate` derives from the core: see `docs/interface.md`.

mod code;
mod event;
mod options;
mod status;

pub use code::*;
pub use event::*;
pub use options::*;
pub use status::*;
