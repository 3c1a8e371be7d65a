//! Messages between the processes of Plait, and the Unix sockets that connect processes of one user.
//!
//! The messages are generated from `proto/`, one module for each package. The generated code is committed, so that a
//! build needs no generator; `proto/gen` writes and checks it. Byte fields are `Bytes` and share the buffer in which
//! they arrived.

pub mod channel;
pub mod cores;
pub mod doors;
pub mod forwarded;
pub mod local;
pub mod login;
pub mod meter;
pub mod other_users;
pub mod relay;
pub mod status;
pub mod tls;
pub mod tunnel;

/// The encoded `FileDescriptorSet` of the services for clients.
pub const DESCRIPTORS: &[u8] = include_bytes!("gen/descriptors.bin");

// Our lints do not apply to generated code.
#[allow(clippy::all)]
pub mod admin {
    pub mod v1 {
        include!("gen/plait.admin.v1.rs");
    }
}

#[allow(clippy::all)]
pub mod cache {
    pub mod v1 {
        include!("gen/plait.cache.v1.rs");
    }
}

#[allow(clippy::all)]
pub mod client {
    pub mod v1 {
        include!("gen/plait.client.v1.rs");
    }
}

#[allow(clippy::all)]
pub mod files {
    pub mod v1 {
        include!("gen/plait.files.v1.rs");
    }
}

#[allow(clippy::all)]
pub mod peer {
    pub mod v1 {
        include!("gen/plait.peer.v1.rs");
    }
}
