//! Control groups, huge pages, and the settings of glibc's allocator.

use super::{number, text};
use crate::memory::Sizes;
use std::path::Path;

/// Free memory that a thread's heap may keep at its end, so that the buffer of a chunk is not mapped again each time.
#[cfg(target_env = "gnu")]
const KEPT: libc::c_int = 3 << 19;

pub fn sizes(pid: u32) -> Option<Sizes> {
    let name = if pid == std::process::id() { "self".to_owned() } else { pid.to_string() };
    let status = text(format!("/proc/{name}/status"));
    let bytes = |name: &str| number(&status, name).map(|kib| kib << 10);
    Some(Sizes { resident: bytes("VmRSS:")?, anonymous: bytes("RssAnon:")?, writable: bytes("VmData:")? })
}

/// The lowest limit of this process's control group and of those above it.
pub fn group_limit() -> Option<u64> {
    lowest_limit(&|path| text(path))
}

/// Reads version 1 or 2 of the control groups, whose files `read` returns.
fn lowest_limit(read: &dyn Fn(&Path) -> String) -> Option<u64> {
    let groups = read(Path::new("/proc/self/cgroup"));
    let limits = groups.lines().filter_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        // Above `memory.high`, Linux throttles the group.
        let (root, files): (_, &[&str]) = match controllers {
            "" => ("/sys/fs/cgroup", &["memory.max", "memory.high"]),
            "memory" => ("/sys/fs/cgroup/memory", &["memory.limit_in_bytes"]),
            _ => return None,
        };

        let groups = Path::new(group).ancestors().map(|group| Path::new(root).join(group));
        let paths = groups.flat_map(|group| files.iter().map(move |file| group.join(file)));
        paths.filter_map(|path| read(&path).trim().parse::<u64>().ok()).min()
    });
    limits.min()
}

/// Allows huge pages only where [`advise_huge_pages`] asks for them. Linux before 6.18 then gives none at all.
pub fn avoid_huge_pages() {
    /// `PR_THP_DISABLE_EXCEPT_ADVISED` in `linux/prctl.h`.
    const EXCEPT_ADVISED: usize = 1 << 1;

    // SAFETY: the calls take only integers. If they fail, the process only needs more memory.
    unsafe {
        if libc::prctl(libc::PR_SET_THP_DISABLE, 1_usize, EXCEPT_ADVISED, 0_usize, 0_usize) != 0 {
            libc::prctl(libc::PR_SET_THP_DISABLE, 1_usize, 0_usize, 0_usize, 0_usize);
        }
    }
}

/// Asks for huge pages in a block that the C library has mapped. It allocates nothing.
pub fn advise_huge_pages(block: *mut u8, size: usize) {
    const PAGE: usize = 4 << 10;

    // The advice covers the block's whole mapping, so that `mremap` can still move it.
    let before = block.addr() % PAGE;
    // SAFETY: this advice changes no content. If it fails, the block only has small pages.
    unsafe { libc::madvise(block.wrapping_sub(before).cast(), before + size, libc::MADV_HUGEPAGE) };
}

/// Lets the C library map each block from this size on. With several heaps, each keeps the most that its threads have needed.
#[cfg_attr(not(target_env = "gnu"), allow(unused_variables))]
pub fn tune_heaps(mapped_bytes_min: usize, has_one_heap: bool) {
    #[cfg(target_env = "gnu")]
    // SAFETY: the calls take only integers.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, mapped_bytes_min as libc::c_int);
        if has_one_heap {
            libc::mallopt(libc::M_ARENA_MAX, 1);
        }
        libc::mallopt(libc::M_TRIM_THRESHOLD, KEPT);
    }
}

/// Returns the C library's free memory to the system.
pub fn trim_heaps() {
    #[cfg(target_env = "gnu")]
    // SAFETY: the block is freed once and never used. The other calls take only integers.
    unsafe {
        libc::malloc_trim(0);
        // That has not shortened this thread's heap. Only freeing a block of 64 KiB does.
        libc::mallopt(libc::M_TRIM_THRESHOLD, 0);
        libc::free(std::hint::black_box(libc::malloc(64 << 10)));
        libc::mallopt(libc::M_TRIM_THRESHOLD, KEPT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_a_group_decides() {
        let limit = |files: &[(&str, &str)]| {
            lowest_limit(&|path| {
                files.iter().filter(|(name, _)| Path::new(name) == path).map(|it| it.1).collect()
            })
        };
        let group = [
            ("/proc/self/cgroup", "0::/user/shop\n"),
            ("/sys/fs/cgroup/user/shop/memory.max", "max\n"),
            ("/sys/fs/cgroup/user/memory.max", "3221225472\n"),
        ];
        let throttled = [&group[..], &[("/sys/fs/cgroup/user/shop/memory.high", "1073741824\n")]].concat();
        let container =
            [("/proc/self/cgroup", "4:memory:/a\n"), ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "1000")];

        assert_eq!(
            [&[][..], &group, &throttled, &container].map(limit),
            [None, Some(3 << 30), Some(1 << 30), Some(1000)]
        );
    }
}
