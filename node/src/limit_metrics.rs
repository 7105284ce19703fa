//! Metrics of the CPU and memory that the process may use, so that alerts need no other exporter.
//!
//! A limit is the least of the machine's and those of the process's cgroup and its ancestors, in
//! either version of cgroups(7). Each scrape reads the limits, since a container can be resized.
//! The kernel serves these files from memory.

use prometheus::Gauge;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Exports the limits of this process, once it is enabled. Clones share their state.
#[derive(Clone, Debug)]
pub(crate) struct LimitMetrics {
    cpu_cores: Gauge,
    memory_bytes: Gauge,
    is_enabled: Arc<AtomicBool>,
}

impl LimitMetrics {
    pub(crate) fn new() -> Result<Self, prometheus::Error> {
        Ok(Self {
            cpu_cores: Gauge::new(
                "stemedb_cpu_limit_cores",
                "CPU cores that the process may use.",
            )?,
            memory_bytes: Gauge::new(
                "stemedb_memory_limit_bytes",
                "Bytes of memory that the process may use.",
            )?,
            is_enabled: Arc::default(),
        })
    }

    /// Starts the export. A simulated node must not depend on the machine, and never calls this.
    pub(crate) fn enable(&self) {
        self.is_enabled.store(true, Ordering::Relaxed);
    }
}

impl Collector for LimitMetrics {
    fn desc(&self) -> Vec<&Desc> {
        [self.cpu_cores.desc(), self.memory_bytes.desc()].concat()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        if !self.is_enabled.load(Ordering::Relaxed) {
            return Vec::new();
        }
        let kernel = KernelFiles(&|path| std::fs::read_to_string(path).ok());
        let mut families = Vec::new();
        for (gauge, limit) in [
            (&self.cpu_cores, kernel.cpu_cores()),
            (&self.memory_bytes, kernel.memory_bytes()),
        ] {
            if let Some(limit) = limit {
                gauge.set(limit);
                families.extend(gauge.collect());
            }
        }
        families
    }
}

/// Reads files under `/proc` and `/sys`.
struct KernelFiles<'a>(&'a dyn Fn(&Path) -> Option<String>);

impl KernelFiles<'_> {
    /// Unlike `std::thread::available_parallelism`, this keeps the fraction of a quota.
    fn cpu_cores(&self) -> Option<f64> {
        let quota = |group: PathBuf| {
            let word = |file: &str, word| self.number(&group.join(file), word);
            let quota = word("cpu.max", 0).or_else(|| word("cpu.cfs_quota_us", 0))?;
            let period = word("cpu.max", 1).or_else(|| word("cpu.cfs_period_us", 0))?;
            Some(quota / period)
        };
        let quotas = self.cgroups("cpu").into_iter().filter_map(quota);
        quotas.chain(self.allowed_cores()).reduce(f64::min)
    }

    /// Counts the cores in the process's affinity mask that are online.
    fn allowed_cores(&self) -> Option<f64> {
        let status = self.0(Path::new("/proc/self/status"))?;
        let allowed = (status.lines()).find_map(|line| line.strip_prefix("Cpus_allowed_list:"))?;
        let mut allowed = cores_in(allowed);
        if let Some(online) = self.0(Path::new("/sys/devices/system/cpu/online")) {
            let online = cores_in(&online);
            allowed.retain(|core| online.contains(core));
        }
        (!allowed.is_empty()).then_some(allowed.len() as f64)
    }

    fn memory_bytes(&self) -> Option<f64> {
        const FILES: [&str; 3] = ["memory.max", "memory.high", "memory.limit_in_bytes"];
        // The first line is like `MemTotal: 8000000 kB`.
        let installed = self.number(Path::new("/proc/meminfo"), 1);
        (self.cgroups("memory").iter())
            .flat_map(|group| FILES.map(|file| self.number(&group.join(file), 0)))
            .chain([installed.map(|kib| kib * 1024.0)])
            .flatten()
            .reduce(f64::min)
    }

    /// The folders of the process's cgroup and its ancestors. A container may have only the last
    /// one, where its own cgroup is mounted.
    fn cgroups(&self, controller: &str) -> Vec<PathBuf> {
        let memberships = self.0(Path::new("/proc/self/cgroup")).unwrap_or_default();
        let mut folders = Vec::new();
        for line in memberships.lines() {
            // A line is `id:controllers:/path`. Version 2 names no controllers.
            if let Some((_, membership)) = line.split_once(':')
                && let Some((controllers, path)) = membership.split_once(":/")
                && (controllers.is_empty() || controllers.split(',').any(|it| it == controller))
            {
                let mount = Path::new("/sys/fs/cgroup").join(controllers);
                folders.extend(Path::new(path).ancestors().map(|group| mount.join(group)));
            }
        }
        folders
    }

    /// Parses the word at `index` of a file. `max` and `-1`, which mean no limit, give `None`.
    fn number(&self, file: &Path, index: usize) -> Option<f64> {
        let number: u64 = self.0(file)?.split_whitespace().nth(index)?.parse().ok()?;
        Some(number as f64)
    }
}

/// Expands a list of cores like `0-3,8`.
fn cores_in(list: &str) -> Vec<u16> {
    let range = |range: &str| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        Some(first.parse::<u16>().ok()?..=last.parse().ok()?)
    };
    list.trim().split(',').filter_map(range).flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The cores and bytes of a process that has five cores and 8,192,000 bytes without cgroups.
    fn limits(memberships: &str, cgroup_files: &[(&str, &str)]) -> [f64; 2] {
        let machine = [
            (
                "/proc/self/status",
                "Name:\tx\nCpus_allowed_list:\t0,4-63\n",
            ),
            ("/sys/devices/system/cpu/online", "0-7\n"),
            ("/proc/meminfo", "MemTotal:  8000 kB\nMemFree:  1 kB\n"),
            ("/proc/self/cgroup", memberships),
        ];
        let read = |path: &Path| {
            let mut files = machine.iter().chain(cgroup_files);
            let (_, text) =
                files.find(|(name, _)| Path::new("/sys/fs/cgroup").join(name) == path)?;
            Some((*text).to_owned())
        };
        let kernel = KernelFiles(&read);
        [kernel.cpu_cores().unwrap(), kernel.memory_bytes().unwrap()]
    }

    #[test]
    fn a_cgroup_without_limits_has_those_of_the_machine() {
        let files = [
            ("cpu.max", "max 100000\n"),
            ("memory.max", "max\n"),
            ("cpu/cpu.cfs_quota_us", "-1\n"),
            ("cpu/cpu.cfs_period_us", "100000\n"),
            ("memory/memory.limit_in_bytes", "9223372036854771712\n"),
        ];
        assert_eq!(
            limits("2:memory:/\n1:cpu:/\n0::/\n", &files),
            [5.0, 8_192_000.0]
        );
    }

    #[test]
    fn the_least_limit_of_a_cgroup_and_its_ancestors_counts() {
        let files = [
            ("pod/cpu.max", "400000 100000\n"),
            ("pod/node/cpu.max", "150000 100000\n"),
            ("pod/memory.max", "4096\n"),
            ("pod/node/memory.max", "8192\n"),
        ];
        assert_eq!(limits("0::/pod/node\n", &files), [1.5, 4096.0]);
    }

    #[test]
    fn a_container_finds_its_limits_of_version_1_at_the_mount_point() {
        let files = [
            ("cpu,cpuacct/cpu.cfs_quota_us", "50000\n"),
            ("cpu,cpuacct/cpu.cfs_period_us", "100000\n"),
            ("memory/memory.limit_in_bytes", "4096\n"),
        ];
        let memberships = "2:memory:/docker/a\n1:cpu,cpuacct:/docker/a\n";
        assert_eq!(limits(memberships, &files), [0.5, 4096.0]);
    }
}
