//! Takes the place of `mounted.rs` on a system without Linux's FUSE.

use crate::{Backend, Error, Options, available};
use plait_files::Stale;
use std::path::Path;
use std::sync::Arc;

/// No tree is ever mounted.
pub enum Mount {}

/// Says that the mount needs Linux.
pub fn mount(_: Arc<dyn Backend>, _: Options) -> Result<Mount, Error> {
    Err(available().expect_err("only Linux has the mount"))
}

impl Mount {
    pub fn directory(&self) -> &Path {
        match *self {}
    }

    pub fn has_ended(&self) -> bool {
        match *self {}
    }

    pub fn invalidate(&self, _: Stale) {
        match *self {}
    }

    pub fn end(self) -> Result<(), Error> {
        match self {}
    }
}
