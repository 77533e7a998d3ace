//! Fits the limits of requests and records to the memory limit of the process.

use std::fs;
use std::path::Path;

use bytesize::ByteSize;
use peer_ring_fronts::Limits;

use super::NodeConfig;
use super::problem::ConfigProblem;

/// Links to each peer: one for requests, one for data transfers.
const LINKS_PER_PEER: u64 = 2;

/// The minimum size of a link's send queue. The largest values do not count against that queue.
const SMALL_QUEUE_MIN: u64 = 8 * 1024 * 1024;

/// Lowers the limits that are at their defaults, so that requests leave about half of the memory
/// for records. Returns a message that lists the lowered limits. A limit that applies to the
/// largest values keeps room for two of them.
pub fn fit(config: &mut NodeConfig, limit: Option<u64>) -> Option<String> {
    let (room, wanted) = (limit? / 2, bounds(config));
    if wanted <= room {
        return None;
    }
    let defaults = NodeConfig::default();
    let Limits { key_bytes_max, value_bytes_max, .. } = config.fronts.limits;
    let least = 2 * (u64::from(key_bytes_max) + u64::from(value_bytes_max));
    let fitting = |bound: u64, default: u64, least: u64| {
        let lowered = u128::from(bound) * u128::from(room) / u128::from(wanted);
        let lowered = u64::try_from(lowered).expect("less than the bound").max(least);
        (bound == default && lowered < bound).then_some(lowered)
    };
    let mut lowered = Vec::new();
    let memory = &mut config.fronts.limits.memory_bytes_max;
    let default = defaults.fronts.limits.memory_bytes_max;
    if let Some(bytes) = fitting((*memory).into(), default.into(), least) {
        *memory = u32::try_from(bytes).expect("less than the bound");
        lowered.push(("fronts.limits.memory_bytes_max", bytes));
    }
    for (field, bound, default, least) in [
        (
            "requests.inflight_bytes_max",
            &mut config.requests.inflight_bytes_max,
            defaults.requests.inflight_bytes_max,
            least,
        ),
        (
            "links.queue_bytes_max",
            &mut config.links.queue_bytes_max,
            defaults.links.queue_bytes_max,
            SMALL_QUEUE_MIN,
        ),
        (
            "links.large_queue_bytes_max",
            &mut config.links.large_queue_bytes_max,
            defaults.links.large_queue_bytes_max,
            least,
        ),
    ] {
        if let Some(bytes) = fitting(*bound as u64, default as u64, least) {
            *bound = usize::try_from(bytes).expect("less than the bound");
            lowered.push((field, bytes));
        }
    }
    let lowered: Vec<_> =
        lowered.iter().map(|(field, bytes)| format!("{field} to {}", ByteSize(*bytes))).collect();
    let (wanted, limit) = (ByteSize(wanted), ByteSize(room * 2));
    (!lowered.is_empty()).then(|| {
        format!(
            "requests might take {wanted}, and memory is limited to {limit}, half of which is for \
             records: lowered {}",
            lowered.join(", ")
        )
    })
}

/// Warns if the memory that clients and peers can tie up exceeds the control group's limit. Records
/// need additional memory.
pub fn doubts(config: &NodeConfig, limit: Option<u64>) -> Option<ConfigProblem> {
    let limit = limit?;
    let bounds = bounds(config);
    let (bounds, limit) = (bounds >= limit).then_some((ByteSize(bounds), ByteSize(limit)))?;
    let problem = format!(
        "requests alone may take {bounds} with the bounds of fronts, requests and links, and memory is \
         limited to {limit}: lower them, and leave room for records"
    );
    Some(ConfigProblem { field: "fronts.limits.memory_bytes_max".to_owned(), problem })
}

/// Gives records the memory that requests leave of `memory`, unless their limit is configured. A third
/// of that is set aside for the reserve, the allocator and the storage engine.
pub fn limit_records(config: &mut NodeConfig, memory: Option<u64>) {
    let left = memory.map(|memory| (memory - bounds(config).min(memory / 2)) / 3 * 2);
    // A cache that fills the limit would leave no room for keys.
    let least = config.data.cache_bytes_max.map_or(0, |cache| cache.saturating_add(cache / 4));
    config.data.memory_bytes_max =
        config.data.memory_bytes_max.or(left.map(|left| left.max(least)));
}

/// The memory of the machine, on Linux.
pub fn of_machine() -> Option<u64> {
    let info = fs::read_to_string("/proc/meminfo").ok()?;
    let total = info.lines().find_map(|line| line.strip_prefix("MemTotal:")?.strip_suffix("kB"))?;
    total.trim().parse::<u64>().ok()?.checked_mul(1024)
}

/// The maximum total memory that requests can hold.
fn bounds(config: &NodeConfig) -> u64 {
    let peers = config.ring.bootstrap_expect.unwrap_or(1).saturating_sub(1) as u64;
    let shards = u64::from(config.shards());
    let links = &config.links;
    let queued = links.queue_bytes_max.saturating_add(links.large_queue_bytes_max);
    [
        // Replies may take as much again.
        2 * u64::from(config.fronts.limits.memory_bytes_max),
        shards.saturating_mul(config.requests.inflight_bytes_max as u64),
        (LINKS_PER_PEER * peers).saturating_mul(queued as u64),
    ]
    .into_iter()
    .fold(0, u64::saturating_add)
}

/// The memory limit of this process, if Linux control groups set one.
pub fn limit() -> Option<u64> {
    let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
    limit_of(&groups, Path::new("/sys/fs/cgroup"))
}

/// The lowest limit of the groups in lines such as `0::/a/b` (version 2) and `4:memory:/a/b`
/// (version 1).
fn limit_of(groups: &str, root: &Path) -> Option<u64> {
    let limits = groups.lines().filter_map(|line| {
        let (kinds, group) = line.split_once(':')?.1.split_once(':')?;
        let (root, files): (_, &[_]) = match kinds {
            // Beyond `memory.high`, a process without swap is all but stopped.
            "" => (root.to_owned(), &["memory.max", "memory.high"]),
            _ if kinds.split(',').any(|kind| kind == "memory") => {
                (root.join("memory"), &["memory.limit_in_bytes"])
            }
            _ => return None,
        };
        let own = root.join(group.trim_start_matches('/'));
        // The process's own group and all its ancestors apply. In a container, the path may be the
        // host's, and then only the root exists.
        let above = own.ancestors().take_while(|path| path.starts_with(&root));
        let paths = above.flat_map(|path| files.iter().map(move |file| path.join(file)));
        let limits = paths.filter_map(|path| fs::read_to_string(path).ok());
        limits.filter_map(|limit| limit.trim().parse().ok()).min()
    });
    limits.min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_that_do_not_fit_into_memory_are_told() {
        let mut config = NodeConfig::default();
        config.node.threads = 2;
        config.ring.bootstrap_expect = Some(3);
        assert_eq!(bounds(&config) >> 20, 2 * 1024 + 2 * 256 + 4 * (64 + 256));
        assert_eq!(doubts(&config, None), None);
        assert_eq!(doubts(&config, Some(4 << 30)), None);
        let said = doubts(&config, Some(1 << 30)).unwrap().to_string();
        assert!(said.contains("may take 3.8 GiB") && said.contains("limited to 1.0 GiB"), "{said}");
    }

    #[test]
    fn bounds_that_nobody_chose_leave_half_of_the_memory_to_records() {
        let mut config = NodeConfig::default();
        config.node.threads = 2;
        config.ring.bootstrap_expect = Some(3);
        assert_eq!(fit(&mut config, None), None);
        assert_eq!(fit(&mut config, Some(8 << 30)), None);
        let chosen = 100 << 20;
        config.requests.inflight_bytes_max = chosen;
        let said = fit(&mut config, Some(2 << 30)).unwrap();
        assert!(said.contains("memory is limited to 2.0 GiB"), "{said}");
        assert!(
            said.contains("links.queue_bytes_max to 1") && !said.contains("inflight"),
            "{said}"
        );
        assert_eq!(config.requests.inflight_bytes_max, chosen);
        assert!(bounds(&config) < (5 << 30) / 4, "{}", bounds(&config));
        assert_eq!(doubts(&config, Some(2 << 30)), None);
    }

    #[test]
    fn the_lowest_bounds_have_room_for_the_largest_values() {
        let mut config = NodeConfig::default();
        fit(&mut config, Some(1 << 20)).unwrap();
        assert_eq!(config.fronts.limits.check(), Ok(()));
        assert!(doubts(&config, Some(1 << 20)).is_some(), "and are told not to fit");
    }

    #[test]
    fn a_limit_is_found_in_control_groups_of_both_versions() {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        let limit = |groups: &str| limit_of(groups, root.path());
        write("memory/memory.limit_in_bytes", "9223372036854771712\n");
        write("memory/a/memory.limit_in_bytes", "1000\n");
        write("memory/a/b/memory.limit_in_bytes", "2000\n");
        assert_eq!(limit("5:cpu:/a\n4:memory:/a/b\n0::/\n"), Some(1_000), "one above counts, too");
        assert_eq!(limit("4:hugetlb,memory:/of/the/host\n"), Some(9_223_372_036_854_771_712));
        write("a/memory.max", "max\n");
        assert_eq!(limit("0::/a\n"), None);
        write("a/b/memory.max", "3000\n");
        assert_eq!(limit("0::/a/b\n"), Some(3_000));
        write("a/memory.high", "2500\n");
        assert_eq!(limit("0::/a/b\n"), Some(2_500));
    }

    #[test]
    fn records_get_a_limit_unless_they_have_one() {
        let mut config = NodeConfig::default();
        limit_records(&mut config, None);
        assert_eq!(config.data.memory_bytes_max, None);
        for memory in [3 << 28, 1 << 40] {
            limit_records(&mut config, Some(memory));
            assert_eq!(config.data.memory_bytes_max, Some(1 << 28));
        }
    }
}
