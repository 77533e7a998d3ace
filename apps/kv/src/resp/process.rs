//! Process statistics from the operating system. Available only on Linux.

use std::fs::read_to_string;

/// `/proc` reports CPU time in hundredths of a second.
const TICKS_PER_S: f64 = 100.0;

/// Memory that the process holds, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MemoryUsage {
    /// The current resident size.
    pub resident: u64,
    /// The peak resident size.
    pub peak: u64,
}

/// The CPU time of the process, in seconds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct CpuTime {
    /// User time.
    pub user_s: f64,
    /// System time.
    pub system_s: f64,
}

/// The memory of this process.
pub(super) fn memory() -> Option<MemoryUsage> {
    memory_in(&read_to_string("/proc/self/status").ok()?)
}

/// The processor time of this process.
pub(super) fn cpu() -> Option<CpuTime> {
    cpu_in(&read_to_string("/proc/self/stat").ok()?)
}

fn memory_in(status: &str) -> Option<MemoryUsage> {
    let bytes = |name| {
        let line = status.lines().find_map(|line| line.strip_prefix(name))?;
        Some(line.trim().strip_suffix(" kB")?.parse::<u64>().ok()? * 1024)
    };
    Some(MemoryUsage { resident: bytes("VmRSS:")?, peak: bytes("VmHWM:")? })
}

fn cpu_in(stat: &str) -> Option<CpuTime> {
    // The name of the program, in parentheses, may hold anything.
    let (_, fields) = stat.rsplit_once(") ")?;
    let mut times = fields.split(' ').skip(11).map_while(|ticks| ticks.parse::<f64>().ok());
    Some(CpuTime { user_s: times.next()? / TICKS_PER_S, system_s: times.next()? / TICKS_PER_S })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_and_time_are_read_whatever_the_program_is_called() {
        let status = "Name:\tx\nVmHWM:\t    2000 kB\nVmRSS:\t    1000 kB\n";
        assert_eq!(memory_in(status), Some(MemoryUsage { resident: 1_024_000, peak: 2_048_000 }));
        let stat = "7 (a) b) S 1 7 7 0 -1 4194560 900 0 0 0 250 50 0 0 20 0 4 0 1";
        assert_eq!(cpu_in(stat), Some(CpuTime { user_s: 2.5, system_s: 0.5 }));
        assert_eq!((memory_in(""), cpu_in("")), (None, None));
    }
}
