//! The codes of all findings, each with its part, its severity and its texts. A new code is a new
//! row here, and the module that notices the problem raises it.

model::named_enum! {
    /// The severity of a finding.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum FindingSeverity {
        /// Worth knowing. It ends by itself, or is intended.
        Note = "note",
        /// An operator has to act. Clients notice nothing yet.
        NeedsAttention = "needs_attention",
        /// Clients are refused: the node should get no traffic, or the cluster cannot take all
        /// writes or answer all reads.
        RefusesTraffic = "refuses_traffic",
    }
}

model::named_enum! {
    /// The part of a node, or the cluster, that a finding is about.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum NodePart {
        /// The claim log and its data on disk.
        Log = "log",
        /// The node's index of its records.
        Index = "index",
        /// The wall clock.
        Clock = "clock",
        /// The node's connection to the others, or the cluster as a whole.
        Cluster = "cluster",
        /// Free space on the disks.
        Disk = "disk",
        /// The process: its tasks and its system resources.
        Process = "process",
    }
}

/// The node part, severity and texts that belong to a finding's code.
struct CodeRow {
    code: &'static str,
    part: NodePart,
    severity: FindingSeverity,
    meanwhile: &'static str,
    remedy: &'static str,
}

macro_rules! codes {
    ($(
        $(#[$doc:meta])*
        $name:ident: $code:literal, $part:ident, $severity:ident,
            $meanwhile:literal,
            $remedy:literal;
    )*) => {
        /// The code of a finding. Its name, [`Code::as_str`], keeps its meaning across releases.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Code {
            $($(#[$doc])* $name,)*
        }

        impl Code {
            /// All codes, in declaration order.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            const fn row(self) -> CodeRow {
                match self {
                    $(Self::$name => CodeRow {
                        code: $code,
                        part: NodePart::$part,
                        severity: FindingSeverity::$severity,
                        meanwhile: $meanwhile,
                        remedy: $remedy,
                    },)*
                }
            }
        }
    };
}

codes! {
    // Findings on one node: code, part, severity, what works meanwhile, what helps.

    /// A sync failed, or the state of the log is unknown, so the node stops.
    LogFailed: "log_failed", Log, RefusesTraffic,
        "the other nodes serve its partitions",
        "see the node's log for the cause; replace a failed disk: docs/runbooks/replace-node.md";
    /// A part of the log is lost, and no other node has it.
    LogIncomplete: "log_incomplete", Log, RefusesTraffic,
        "nothing on this node",
        "run `stemedb restore`, since only backups have the missing records: \
         docs/runbooks/restore-from-backup.md";
    /// Records were lost with a part of the log, and no other node has restored them.
    RecordsLost: "records_lost", Log, NeedsAttention,
        "reads and writes; answers that may lack these records say so, and their partitions do not \
         leave this node",
        "start the nodes that are down; otherwise import a backup and run `stemedb node repair \
         --accept-loss`: docs/runbooks/restore-from-backup.md";
        /// The node was restored from backups that were incomplete.
    RestoreIncomplete: "restore_incomplete", Log, NeedsAttention,
        "reads and writes; answers may lack records without saying so",
        "import the missing records if you can, then delete the file `restore-gaps` in the node's \
         data folder: docs/runbooks/restore-from-backup.md";
    /// Records are damaged here, and no other owner has sent an intact copy yet.
    RecordsDamaged: "records_damaged", Log, NeedsAttention,
        "the other owners serve these records, and send intact copies",
        "if this persists, no node has an intact copy: docs/runbooks/restore-from-backup.md";
    /// Segments of an earlier format version are being rewritten.
    LogConverting: "log_converting", Log, Note,
        "everything",
        "nothing: the conversion runs in the background, and resumes after a restart";
    /// The last attempt to make a backup failed.
    BackupFailed: "backup_failed", Disk, NeedsAttention,
        "reads and writes; no backup has the new records",
        "check `backup.address`, and the permissions, free space and credentials there: \
         docs/runbooks/disaster-recovery.md";
    /// Objects of the newest backup were deleted or changed, and are not copied again yet.
    BackupIncomplete: "backup_incomplete", Disk, NeedsAttention,
        "reads and writes; the node uploads the affected objects again",
        "stop whatever deletes the objects, such as a bucket's expiry rule: \
         docs/runbooks/disaster-recovery.md";
    /// The node cannot remove erased records from its backups.
    BackupErasureFailed: "backup_erasure_failed", Disk, NeedsAttention,
        "reads, writes and backups; older backups still hold erased records",
        "add the missing key to `backup.key_file`, or delete the snapshot that cannot be read: \
         docs/reference/backups.md";
    /// The newest backups of other members are not in this node's backup location.
    BackupsElsewhere: "backups_elsewhere", Disk, Note,
        "everything; a restore needs the folders of all nodes in one location",
        "give all nodes the same `backup.address`, and check that it is mounted: \
         docs/guide/backups.md";
    /// The index is being rebuilt from the log.
    IndexRebuilding: "index_rebuilding", Index, RefusesTraffic,
        "the other nodes serve its partitions",
        "wait for the rebuild, which reports the time left";
    /// The index has not been compared with the log yet since an unclean stop.
    IndexUnchecked: "index_unchecked", Index, Note,
        "everything; the node is checking the log for records that the index lacks",
        "wait until the check finishes";
    /// The node has more records than its index engine suits.
    IndexOutgrown: "index_outgrown", Index, Note,
        "everything, but writes slow down and the index takes more memory and disk",
        "set `index.engine = \"fjall\"` and restart, one node at a time: docs/guide/sizing.md";
    /// The node's wall clock is wrong, so the node refuses traffic.
    ClockWrong: "clock_wrong", Clock, RefusesTraffic,
        "the other nodes take reads and writes",
        "check `chronyc tracking` on the node's machine, and correct the clock: \
         docs/runbooks/server-wont-start.md";
    /// No other node has confirmed the clock since the node started, or since the clock jumped.
    ClockUnconfirmed: "clock_unconfirmed", Clock, RefusesTraffic,
        "the other nodes take reads and writes",
        "start the other nodes: one of them must confirm this node's clock";
    /// The node has no cluster yet.
    NotFounded: "not_founded", Cluster, RefusesTraffic,
        "nothing on this node",
        "start the other nodes, and look at `seeds`: docs/runbooks/server-wont-start.md";
    /// A cluster exists, but the node is not a member of it yet.
    NotAdmitted: "not_admitted", Cluster, RefusesTraffic,
        "the nodes of the cluster take reads and writes",
        "`stemedb node join` on a member, or `stemedb node replace` if this node replaces a lost \
         node: docs/runbooks/add-node.md";
    /// Nodes with another cluster key, or of another cluster, try to reach this node, which is the
    /// only member of its own cluster.
    Strangers: "strangers", Cluster, Note,
        "everything",
        "give those nodes this node's cluster key and an empty data folder, or stop them: \
         docs/runbooks/one-to-three.md";
    /// The node sees a quorum, and still applies no decisions of the control plane.
    ControlStalled: "control_stalled", Cluster, NeedsAttention,
        "reads and writes; keys cannot be created or revoked, and nodes cannot join or leave",
        "look at the round trips between nodes (300 ms at most) and at their disks: \
         docs/runbooks/lost-quorum.md";
    /// The node missed so many decisions that the leader sends it the whole control state.
    SnapshotArriving: "snapshot_arriving", Cluster, Note,
        "the other nodes; after a minute this node refuses access keys, which may be revoked",
        "wait for the transfer, which reports its progress";
    /// Automatic membership does not make a change that is asked for. The leader reports it.
    MembershipWaits: "membership_waits", Cluster, NeedsAttention,
        "everything that worked before; the change is made once it is safe",
        "start the nodes that are down, correct the name or the roster, or make the change with \
         `stemedb node`: docs/reference/membership.md";
    /// A node with automatic membership is being drained, and is removed at the end without notice.
    Draining: "draining", Cluster, RefusesTraffic,
        "the other nodes take its clients",
        "wait until the node is removed: docs/reference/membership.md";
    /// The node is being drained. The finding's sentence names what the drain waits for.
    DrainWaits: "drain_waits", Cluster, Note,
        "everything",
        "wait, or repair the nodes that the finding names: docs/runbooks/remove-node.md";
    /// The roster cannot be read.
    RosterUnreadable: "roster_unreadable", Cluster, NeedsAttention,
        "reads and writes; no member is drained or removed automatically",
        "correct the roster file, or the permissions of the pod's service account: \
         docs/reference/membership.md";
    /// The node was removed from its cluster.
    Removed: "removed", Cluster, RefusesTraffic,
        "the other nodes serve its partitions",
        "stop the node once it has handed over its records: docs/runbooks/remove-node.md";
    /// The node's disk was rolled back or has lost its Raft votes, so the node must be replaced.
    ReplacementDue: "replacement_due", Cluster, RefusesTraffic,
        "the other nodes take reads and writes, and receive this node's records",
        "`stemedb node replace`: docs/runbooks/replace-node.md";
    /// Gossip hears the other nodes, but no call reaches them.
    CutOff: "cut_off", Cluster, RefusesTraffic,
        "the other nodes take reads and writes",
        "open the port for other nodes (`rpc_addr`, 18182): docs/runbooks/high-replication-lag.md";
    /// Members answer this node's calls, but their own calls do not reach it.
    CallsBlocked: "calls_blocked", Cluster, NeedsAttention,
        "reads and writes; this node reads from other nodes instead of its own copies",
        "let the other nodes reach this node's RPC port (`rpc_addr`, TCP 18182): \
         docs/runbooks/high-replication-lag.md";
    /// The node cannot bring writes to a second zone as its cluster promises.
    ZoneCutOff: "zone_cut_off", Cluster, RefusesTraffic,
        "reads, which may be stale; zones that reach each other take reads and writes",
        "restore the link to the other zones, or start their nodes: docs/runbooks/lost-zone.md";
    /// Another process uses the id of this node.
    DuplicateId: "duplicate_id", Cluster, RefusesTraffic,
        "the other nodes take reads and writes",
        "stop one of the two nodes with this id, and restart it with an empty data folder: \
         docs/runbooks/replace-node.md";
    /// Other nodes cannot reach this one, or cannot use it as a member; the finding's sentence
    /// names the setting.
    SettingWrong: "setting_wrong", Cluster, RefusesTraffic,
        "the other nodes take reads and writes",
        "correct the setting that is named, and restart the node: \
         docs/runbooks/server-wont-start.md";
    /// The node was down, and must sync the global partition before it answers.
    CatchingUp: "catching_up", Cluster, RefusesTraffic,
        "the other nodes serve its partitions",
        "wait a few seconds";
    /// A node with automatic membership is restoring the copies of a lost disk.
    FetchingCopies: "fetching_copies", Cluster, RefusesTraffic,
        "reads and writes; some records are missing a copy",
        "wait, and stop no other node; `stemedb node repair` shows the progress: \
         docs/reference/stopping.md";
    /// The node was down, knows no access key, and has not yet confirmed that none was created.
    KeysUnknown: "keys_unknown", Cluster, RefusesTraffic,
        "commands on the node's own machine; the other nodes serve its partitions",
        "start the other nodes, or let this node reach them: docs/runbooks/lost-quorum.md";
    /// A disk of the node is full.
    DiskFull: "disk_full", Disk, NeedsAttention,
        "reads, and writes to the other nodes",
        "free some space, or give the node a larger disk: docs/runbooks/disk-full.md";
    /// A rebuild, compaction, conversion or purge waits for disk space.
    SpaceLacking: "space_lacking", Disk, NeedsAttention,
        "whatever does not need this work, which continues by itself once there is space",
        "free disk space, enlarge the disk, or lower the reserve (`disk.free_bytes_min`): \
         docs/runbooks/disk-full.md";
    /// The node has waited seconds for its disk.
    DiskSlow: "disk_slow", Disk, Note,
        "everything; reads prefer the other nodes",
        "nothing, unless it recurs: docs/runbooks/high-replication-lag.md";
    /// The node's disk hangs, or keeps taking seconds for a sync.
    DiskStalled: "disk_stalled", Disk, RefusesTraffic,
        "reads and writes, on the other nodes; this node returns when its disk does",
        "check the disk (`iostat -x 1`, `dmesg`): docs/runbooks/high-replication-lag.md";
    /// The data folder still contains the files of a previous node.
    DataSetAside: "data_set_aside", Disk, Note,
        "everything",
        "nothing: the node deletes the old files within a day: docs/reference/membership.md";
    /// The node was asked to stop, and the cluster cannot spare it yet.
    StopWaits: "stop_waits", Process, NeedsAttention,
        "everything, until `shutdown_wait_ms` has passed",
        "bring back the nodes that this node waits for, or send SIGINT to stop it at once: \
         docs/reference/stopping.md";
    /// The node was asked to stop, and has announced that it will be the next to shut down.
    StopsNext: "stops_next", Process, Note,
        "everything",
        "nothing, if the stop was intended";
    /// The node is stopping.
    Stopping: "stopping", Process, RefusesTraffic,
        "the node keeps serving for a short time, then the other nodes take over",
        "nothing, if the stop was intended";
    /// A task has exited that should run for the node's whole lifetime.
    TaskEnded: "task_ended", Process, RefusesTraffic,
        "the other nodes serve its partitions",
        "see the node's log for the cause, and restart the node: `systemctl restart stemedb`";
    /// A background task has ended that reads and writes do not need.
    JobEnded: "job_ended", Process, NeedsAttention,
        "everything that does not depend on the failed task",
        "see the node's log for the cause, and restart the node: `systemctl restart stemedb`";
    /// The process is close to its limit of open files.
    FilesExhausted: "files_exhausted", Process, RefusesTraffic,
        "open connections; file descriptors are reserved for the log",
        "raise LimitNOFILE (deploy/systemd/stemedb.service) or `ulimit -n`, and restart the node";
    /// No client request has obtained a slot for several seconds.
    RequestsStuck: "requests_stuck", Process, RefusesTraffic,
        "requests that are under way; the other nodes take new ones",
        "stop the clients that send or read slowly (`ss -tn` shows them), or raise \
         http.inflight_requests_max";
    /// The files of the certificate for clients have changed, and cannot be used.
    CertificateUnusable: "certificate_unusable", Process, NeedsAttention,
        "everything, with the loaded certificate; a restart would fail",
        "correct the file that is named: docs/runbooks/rotate-keys.md";
    /// The process ended several times without being stopped.
    Crashes: "crashes", Process, NeedsAttention,
        "the other nodes serve its partitions while it is down",
        "`journalctl -u stemedb` and `dmesg` on the node's machine show why it crashes: \
         docs/runbooks/server-wont-start.md";
    /// An operator paused repair.
    RepairPaused: "repair_paused", Cluster, Note,
        "reads and writes; this node does not receive the records that it lacks",
        "`stemedb node repair --resume`";

    // Findings on the cluster, as the queried node sees it.

    /// Too few nodes answer to store all copies of a write.
    WritesFail: "writes_fail", Cluster, RefusesTraffic,
        "reads of partitions with a reachable owner",
        "start the nodes that are down: docs/runbooks/lost-quorum.md";
    /// Some partitions have no responding owner.
    ReadsFail: "reads_fail", Cluster, RefusesTraffic,
        "reads of the other partitions",
        "start the nodes that are down: docs/runbooks/lost-quorum.md";
    /// The control plane has no leader.
    NoLeader: "no_leader", Cluster, NeedsAttention,
        "reads and writes, where enough nodes answer; no node can join or leave",
        "start the nodes that are down: docs/runbooks/lost-quorum.md";
    /// A member is down.
    NodeDown: "node_down", Cluster, NeedsAttention,
        "the other nodes serve its partitions",
        "start the node; if it is lost, run `stemedb node replace` with a new node: \
         docs/runbooks/replace-node.md";
    /// A member was not heard of since the queried node started.
    NodeUnheard: "node_unheard", Cluster, NeedsAttention,
        "the other nodes serve its partitions",
        "start the node; if it is lost, run `stemedb node replace` with a new node: \
         docs/runbooks/replace-node.md";
    /// A member is running, but calls do not reach it.
    NodeUnreached: "node_unreached", Cluster, NeedsAttention,
        "the other nodes serve its partitions, and keep the writes that it misses",
        "let this node reach that node's RPC port (`rpc_addr`, TCP 18182): \
         docs/runbooks/high-replication-lag.md";
    /// A member answers calls, but gossip does not hear it.
    GossipBlocked: "gossip_blocked", Cluster, NeedsAttention,
        "reads and writes; a failure or a new address of that node is noticed later",
        "open the gossip port (`gossip_addr`, UDP 18183) between the two nodes, in both \
         directions: docs/runbooks/high-replication-lag.md";
    /// A member is alive, but responds late or stalls repeatedly.
    NodeSlow: "node_slow", Cluster, NeedsAttention,
        "reads and writes; the other nodes do not wait for it",
        "check the load on the node's machine (`top`, `iostat -x 1`): \
         docs/runbooks/high-query-latency.md";
    /// A member does not report its state, because its release is older.
    NodeUntold: "node_untold", Cluster, Note,
        "everything, as far as is known",
        "check that node's health directly, or upgrade it to a release that reports its health: \
         docs/runbooks/upgrade.md";
    /// A member lacks records that others have had for a long time.
    CopiesLate: "copies_late", Cluster, NeedsAttention,
        "reads and writes; some records are missing a copy",
        "`stemedb node repair` shows the progress: docs/runbooks/high-replication-lag.md";
    /// Records are not on all their owners yet.
    CopiesMissing: "copies_missing", Cluster, Note,
        "reads and writes",
        "wait, and stop no node until all copies exist";
    /// Some nodes make backups, but no running owner of some partitions does.
    PartitionsNotBackedUp: "partitions_not_backed_up", Cluster, NeedsAttention,
        "reads and writes; a restore would lack records of these partitions",
        "give every node a working `backup.address`, and start the nodes that are down: \
         docs/runbooks/disaster-recovery.md";
    /// A member makes no backups, while other owners back up all its partitions.
    NodeWithoutBackups: "node_without_backups", Cluster, Note,
        "everything; the other owners of its partitions back them up",
        "set `backup.address` on that node too: docs/guide/backups.md";
    /// The last root key to expire does so within two weeks.
    LastRootKeyExpires: "last_root_key_expires", Cluster, NeedsAttention,
        "everything; after the last root key expires, keys can be created only on a node's machine",
        "`stemedb key rotate NAME --expires 90d`: docs/runbooks/rotate-keys.md";
    /// Some access keys expire within two weeks.
    KeyExpires: "key_expires", Cluster, NeedsAttention,
        "everything; after a key expires, requests with it get 401",
        "`stemedb key rotate NAME --expires 90d`, or `key remove NAME`: \
         docs/runbooks/rotate-keys.md";
    /// Access keys with a lifetime of two weeks or less are about to expire.
    TemporaryKeyExpires: "temporary_key_expires", Cluster, Note,
        "everything; after a key expires, requests with it get 401",
        "nothing, if the key is meant to expire; otherwise `stemedb key rotate NAME --expires 90d`";
    /// The cluster has keys, and every root key has expired.
    NoRootKey: "no_root_key", Cluster, Note,
        "all other keys, and logins",
        "`stemedb key add NAME --root` on the machine of a node: docs/guide/access.md";
    /// At least 80 % of a limit is used that fills up over time.
    CapacityLow: "capacity_low", Cluster, NeedsAttention,
        "everything, until the limit is reached",
        "take the way out that the finding names: docs/reference/limits.md";
    /// There are fewer nodes than the replication factor.
    TooFewNodes: "too_few_nodes", Cluster, Note,
        "reads and writes; one lost disk loses records",
        "add nodes: docs/runbooks/one-to-three.md";
}

impl Code {
    /// The code's name in responses and metrics.
    pub const fn as_str(self) -> &'static str {
        self.row().code
    }

    /// The severity of findings with this code.
    pub const fn severity(self) -> FindingSeverity {
        self.row().severity
    }

    /// The part of the node that this code is about.
    pub const fn part(self) -> NodePart {
        self.row().part
    }

    /// Describes what still works while the problem lasts.
    pub const fn meanwhile(self) -> &'static str {
        self.row().meanwhile
    }

    /// The command or runbook with which an operator fixes a finding with this code.
    pub const fn remedy(self) -> &'static str {
        self.row().remedy
    }
}

impl Code {
    /// A member with one of these findings may lack records of its partitions.
    pub const DOUBTS: [Self; 5] = [
        Self::LogFailed,
        Self::RecordsLost,
        Self::RecordsDamaged,
        Self::IndexRebuilding,
        Self::ReplacementDue,
    ];
}
