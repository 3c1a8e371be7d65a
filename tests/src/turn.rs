//! Decides which tests with real processes run at the same time.
//!
//! Most of them share the machine, and their clusters have generous timings. A test at the users' timing, or one that
//! keeps all processors busy, has the machine to itself. The locks are on files, so they hold between the threads of
//! `cargo test` and the processes of nextest.

use std::cell::RefCell;
use std::fs::File;
use std::path::Path;
use std::sync::{Arc, Weak};

thread_local! {
    /// A test that took a second turn could wait for one that waits for its first.
    static OF_THIS_TEST: RefCell<Weak<File>> = const { RefCell::new(Weak::new()) };
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Company {
    Shared,
    Alone,
}

/// The right to run. It ends when the test has dropped all its turns, or when its process ends.
pub struct Turn {
    _lock: Arc<File>,
}

impl Turn {
    /// Waits until this test may run. A test that is to run alone must ask for that first.
    pub fn take(company: Company) -> Turn {
        let held = OF_THIS_TEST.with_borrow(Weak::upgrade);
        let lock = held.unwrap_or_else(|| Arc::new(lock(&crate::cluster::programs(), company)));
        OF_THIS_TEST.set(Arc::downgrade(&lock));
        Turn { _lock: lock }
    }
}

fn open(path: &Path) -> File {
    let file = File::options().create(true).append(true).open(path);
    file.unwrap_or_else(|why| panic!("{}: {why}", path.display()))
}

fn lock(directory: &Path, company: Company) -> File {
    // A test that waits to be alone keeps the queue locked, so that no later one overtakes it.
    let queue = open(&directory.join("tests-queue.lock"));
    queue.lock().expect("the file system has locks");

    let running = open(&directory.join("tests-running.lock"));
    let locked = match company {
        Company::Shared => running.lock_shared(),
        Company::Alone => running.lock(),
    };
    locked.expect("the file system has locks");
    running
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_that_is_alone_keeps_all_others_out() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path().join("turns");
        std::fs::create_dir_all(&directory).unwrap();
        let other = || open(&directory.join("tests-running.lock"));

        let shared = [lock(&directory, Company::Shared), lock(&directory, Company::Shared)];
        assert!(other().try_lock().is_err());
        drop(shared);

        let alone = lock(&directory, Company::Alone);
        assert!(other().try_lock_shared().is_err());
        drop(alone);
    }
}
