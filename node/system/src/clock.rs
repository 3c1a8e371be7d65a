//! The clocks. They are read through the C library's function, which a test may replace.

use std::time::Duration;

/// Leases must count the time of a closed lid, which the clock of `Instant` leaves out on both systems.
#[cfg(target_os = "linux")]
const COUNTS_SLEEP: libc::clockid_t = libc::CLOCK_BOOTTIME;
/// This is `mach_continuous_time`. Source: `gen/clock_gettime.c` in Apple's Libc.
#[cfg(target_os = "macos")]
const COUNTS_SLEEP: libc::clockid_t = libc::CLOCK_MONOTONIC_RAW;

#[inline]
fn read(id: libc::clockid_t) -> libc::timespec {
    let mut at = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `at` is a valid timespec during the call, and the call writes to nothing else.
    let failed = unsafe { libc::clock_gettime(id, &mut at) };
    assert_eq!(
        failed,
        0,
        "every kernel that this runs on has clock {id}: {}",
        std::io::Error::last_os_error()
    );
    at
}

/// Nanoseconds since boot, including time in suspend.
#[inline]
pub fn boottime_ns() -> u64 {
    let at = read(COUNTS_SLEEP);
    at.tv_sec as u64 * 1_000_000_000 + at.tv_nsec as u64
}

/// Microseconds since 1970.
#[inline]
pub fn realtime_us() -> i64 {
    let at = read(libc::CLOCK_REALTIME);
    at.tv_sec * 1_000_000 + at.tv_nsec / 1000
}

/// The CPU time of the calling thread.
pub fn thread_cpu() -> Duration {
    let at = read(libc::CLOCK_THREAD_CPUTIME_ID);
    Duration::new(at.tv_sec as u64, at.tv_nsec as u32)
}

/// The CPU time of this process: in its own code, and in the kernel.
pub fn process_cpu() -> (Duration, Duration) {
    // SAFETY: all fields are numbers, and the call writes only to them.
    let usage = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_SELF, &mut usage);
        usage
    };

    let span = |time: libc::timeval| Duration::new(time.tv_sec as u64, time.tv_usec as u32 * 1000);
    (span(usage.ru_utime), span(usage.ru_stime))
}
