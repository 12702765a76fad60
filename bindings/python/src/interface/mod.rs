//! The code that `make generate` derives from the core: see `docs/interface.md`.

mod error;
mod event;
mod options;
mod status;

pub use error::*;
pub use event::*;
pub use options::*;
pub use status::*;
