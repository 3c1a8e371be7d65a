//! The kinds of writes to the shared files. Each runs in a directory that [`super::tree::create_initial`] has made.

use super::calls::{close, set_attribute};
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{FileExt, PermissionsExt, symlink};
use std::path::PathBuf;

/// A write of this size travels in the log.
pub const SMALL: usize = 1_000;
/// A write of this size goes directly to the disks of the nodes. It is still one request of FUSE.
pub const LARGE: usize = 100_000;

pub struct Write {
    pub name: &'static str,
    /// The write in system calls. Its effect on a local disk is also the model for both protocols.
    pub calls: fn(&mut Place) -> io::Result<()>,
    /// The same write for `plait files`, which uses gRPC. `SMALL` and `LARGE` are local files, `NEW` is the new name,
    /// and `./` is the directory of the case.
    pub command: Option<&'static str>,
    pub kind: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// It adds the new name.
    Adds,
    /// It moves something to the new name.
    Renames,
    /// It makes an existing file or its attributes larger.
    Grows,
    /// It may need no further space.
    Changes,
}

/// The directory of a case, as one process sees it.
pub struct Place {
    pub directory: PathBuf,
    /// The name for what the write adds.
    pub new: PathBuf,
    /// Two descriptors of `file`. They are opened beforehand, so that a refusal strikes the write itself.
    writer: Option<File>,
    appender: Option<File>,
}

impl Place {
    pub fn open(directory: PathBuf, new_name: &str) -> Place {
        let file = directory.join("file");
        let writer = File::options().write(true).open(&file).expect("the file opens");
        let appender = File::options().append(true).open(&file).expect("the file opens");
        Place { new: directory.join(new_name), directory, writer: Some(writer), appender: Some(appender) }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Writes behind the end of `file`, and then calls `finish`.
    fn write(&mut self, bytes: usize, finish: fn(File) -> io::Result<()>) -> io::Result<()> {
        let file = self.writer.take().expect("a case has one write");
        file.write_all_at(&content(bytes), 3)?;
        finish(file)
    }

    fn append(&mut self, bytes: usize) -> io::Result<()> {
        let mut file = self.appender.take().expect("a case has one write");
        file.write_all(&content(bytes))?;
        close(file)
    }
}

pub fn content(bytes: usize) -> Vec<u8> {
    vec![b'x'; bytes]
}

fn fsync(file: File) -> io::Result<()> {
    file.sync_all()
}

impl Write {
    const fn new(name: &'static str, kind: Kind, calls: fn(&mut Place) -> io::Result<()>) -> Write {
        Write { name, calls, command: None, kind }
    }

    const fn over_grpc(self, command: &'static str) -> Write {
        Write { command: Some(command), ..self }
    }
}

/// Writes through a mount.
pub const MOUNT_WRITES: &[Write] = &[
    Write::new("create", Kind::Adds, |at| close(File::create_new(&at.new)?)),
    Write::new("mkdir", Kind::Adds, |at| fs::create_dir(&at.new)),
    Write::new("symlink", Kind::Adds, |at| symlink("file", &at.new)),
    Write::new("link", Kind::Adds, |at| fs::hard_link(at.path("file"), &at.new)),
    Write::new("rename", Kind::Renames, |at| fs::rename(at.path("file"), &at.new)),
    Write::new("rename over a file", Kind::Changes, |at| fs::rename(at.path("file"), at.path("full/other"))),
    Write::new("a small write and close", Kind::Grows, |at| at.write(SMALL, close)),
    Write::new("a small write and fsync", Kind::Grows, |at| at.write(SMALL, fsync)),
    Write::new("a large write and close", Kind::Grows, |at| at.write(LARGE, close)),
    Write::new("a large write and fsync", Kind::Grows, |at| at.write(LARGE, fsync)),
    Write::new("a small append", Kind::Grows, |at| at.append(SMALL)),
    Write::new("a large append", Kind::Grows, |at| at.append(LARGE)),
    Write::new("setxattr", Kind::Grows, |at| set_attribute(&at.path("file"), &content(SMALL))),
    Write::new("truncate to a larger size", Kind::Changes, |at| {
        at.writer.take().expect("it is open").set_len(9_000)
    }),
    Write::new("open with O_TRUNC", Kind::Changes, |at| close(File::create(at.path("file"))?)),
    Write::new("chmod", Kind::Changes, |at| {
        fs::set_permissions(at.path("file"), Permissions::from_mode(0o700))
    }),
    Write::new("unlink", Kind::Changes, |at| fs::remove_file(at.path("full/other"))),
];

/// Writes over gRPC.
pub const GRPC_WRITES: &[Write] = &[
    Write::new("a small upload", Kind::Adds, |at| fs::write(&at.new, content(SMALL)))
        .over_grpc("put SMALL NEW"),
    Write::new("a large upload", Kind::Adds, |at| fs::write(&at.new, content(LARGE)))
        .over_grpc("put LARGE NEW"),
    Write::new("an upload over a file", Kind::Grows, |at| fs::write(at.path("file"), content(LARGE)))
        .over_grpc("put LARGE ./file"),
    Write::new("MakeDirectory", Kind::Adds, |at| fs::create_dir(&at.new)).over_grpc("mkdir NEW"),
    Write::new("Rename", Kind::Renames, |at| fs::rename(at.path("file"), &at.new)).over_grpc("mv ./file NEW"),
    Write::new("Remove", Kind::Changes, |at| fs::remove_file(at.path("full/other")))
        .over_grpc("rm ./full/other"),
];
