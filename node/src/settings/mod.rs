//! The settings of a node: one table, from which everything else about settings follows.
//!
//! A [`Settings`] is plain values; it never holds a clock, a socket or a secret. The table below
//! gives each setting its field, key, kind, default and documentation; the TOML reader, the names
//! of environment variables, the flags of `stemedb serve` and the output of `stemedb node config`
//! are all read from [`ALL`], so they cannot disagree.
//!
//! [`SettingSources::load`] also finds settings that contradict each other. Checks that need the
//! disk or the cluster come later.
//!
//! Sources, the later winning: the defaults, one TOML file, the environment, flags.

mod check;
pub(crate) mod data_folder;
mod flags;
mod kind;
mod load;
mod otel;
mod place;
mod print;
mod problem;
mod redirect;

pub use flags::GivenFlags;
pub use kind::{Engine, LogFormat, MembershipMode, SettingKind};
pub use load::{
    COMMAND_VARIABLES, LoadedSettings, SettingOrigin, SettingSources, unknown_variables,
};
pub use place::{HostAddress, SeedAddress, SeedAddresses, ZoneName};
pub use print::{to_env, to_json, to_toml};
pub use problem::{RefusedSettings, SettingProblem};
pub use redirect::LoopbackRedirect;

pub(crate) use kind::read_grants;
pub(crate) use otel::TracePlan;

use api_types::admin::REPAIR_RATES;
use cluster::ClusterId;
use kind::{GIB, KIB, MIB, SettingValue};
use std::net::SocketAddr;
use std::path::PathBuf;

/// The rates at which a node may be told to fetch missing records, as a setting or while it runs.
pub const REPAIR_RATE: SettingKind = SettingKind::Bytes {
    min: *REPAIR_RATES.start(),
    max: *REPAIR_RATES.end(),
};

/// The definition of one setting.
#[derive(Clone, Copy, Debug)]
pub struct SettingRow {
    /// The setting's name in the TOML file. A dot separates the section from the name.
    pub key: &'static str,
    /// The lines of the setting's documentation.
    pub docs: &'static [&'static str],
    /// The default, as written in an environment variable; empty if unset or derived from another
    /// setting.
    pub default: &'static str,
    /// The values that the setting accepts.
    pub kind: SettingKind,
    /// Parses a value into the setting's field. Returns `None` if it is invalid.
    read: fn(&mut Settings, &str, SettingKind) -> Option<()>,
    /// The value of the field, spelt as in the environment; empty if it is not set.
    show: fn(&Settings, SettingKind) -> String,
}

macro_rules! settings {
    ($(
        $(#[doc = $doc:literal])+
        $field:ident: $type:ty = $default:literal, $key:literal, $kind:expr;
    )+) => {
        /// Everything that can be set on a node; see the module for where values come from.
        ///
        /// Times are in milliseconds and sizes in bytes. [`Settings::default`] is what a node runs
        /// with when nothing is set.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct Settings {
            $($(#[doc = $doc])+ pub $field: $type,)+
        }

        /// Every setting, in the order in which `stemedb node config` prints them.
        pub const ALL: &[SettingRow] = &[
            $(SettingRow {
                key: $key,
                docs: &[$($doc),+],
                default: $default,
                kind: $kind,
                read: |settings, text, kind| {
                    settings.$field = <$type as SettingValue>::read(text, kind)?;
                    Some(())
                },
                show: |settings, kind| settings.$field.show(kind),
            },)+
        ];

        impl Settings {
            /// Placeholders, which the defaults of the table then replace.
            fn blank() -> Self {
                Self { $($field: <$type as SettingValue>::BLANK,)+ }
            }
        }
    };
}

settings! {
    /// The directory for all of a node's data. The claim log is in its `wal/` subdirectory and the
    /// index in `db/`. If only wal_dir is set, a new node uses that path with `.node` appended.
    data_dir: PathBuf = "./data", "data_dir", SettingKind::Path;
    /// The directory of the claim log, the only data that cannot be rebuilt. Default: `wal` in
    /// data_dir.
    wal_dir: Option<PathBuf> = "", "wal_dir", SettingKind::Path;
    /// The directory of the index, which can always be rebuilt from the claim log. Default: `db` in
    /// data_dir.
    db_dir: Option<PathBuf> = "", "db_dir", SettingKind::Path;
    /// The listen address for clients. By default only this machine can connect; `0.0.0.0:18180`
    /// listens on every interface.
    bind_addr: SocketAddr = "127.0.0.1:18180", "bind_addr", SettingKind::Address;
    /// The listen address for operators. It can erase claims: never expose it to the outside.
    admin_addr: SocketAddr = "127.0.0.1:18181", "admin_addr", SettingKind::Address;
    /// The listen address for calls from other nodes, used only if the node has a cluster key. If
    /// this is not set, the host is that of bind_addr.
    rpc_addr: SocketAddr = "127.0.0.1:18182", "rpc_addr", SettingKind::Address;
    /// The UDP address for gossip with other nodes. Otherwise like rpc_addr.
    gossip_addr: SocketAddr = "127.0.0.1:18183", "gossip_addr", SettingKind::Address;
    /// The host at which others reach this node, on the ports that it listens on. Default: its
    /// listen addresses.
    advertise_host: Option<HostAddress> = "", "advertise_host", SettingKind::Host;
    /// The name that this node keeps if it loses its disk; no two nodes may share one. Only
    /// automatic membership uses it. Default: advertise_host.
    node_name: Option<HostAddress> = "", "node_name", SettingKind::Host;
    /// The gossip addresses of nodes to contact first, comma-separated; this node may be among
    /// them. A node with seeds never founds a cluster alone.
    seeds: SeedAddresses = "", "seeds", SettingKind::Seeds;
    /// The number of new nodes that together create a cluster. If unset, a new node with seeds only
    /// joins an existing cluster.
    bootstrap_expect: Option<u64> = "", "bootstrap_expect", SettingKind::Count { min: 2, max: 64 };
    /// Founds a new cluster at format version 1, so that nodes of earlier releases can join it. Set
    /// it on all founders. Otherwise it begins at the newest version if all founders support that.
    bootstrap_compatible: bool = "false", "bootstrap_compatible", SettingKind::Switch;
    /// The file with the cluster key, identical on every node; `stemedb cluster keygen` creates
    /// and rotates it. Keep it outside data_dir. It is reloaded on SIGHUP.
    cluster_key_file: Option<PathBuf> = "", "cluster_key_file", SettingKind::Path;
    /// The zone of this node, such as a rack or a data centre: copies are spread over zones.
    zone: Option<ZoneName> = "", "zone", SettingKind::Name;
    /// How many nodes store each claim, if the cluster has that many. It applies when the cluster
    /// is founded; `stemedb cluster config` changes it later.
    replication_factor: u64 = "2", "replication_factor", SettingKind::Count { min: 1, max: 7 };
    /// How long a shutdown waits for requests in flight before it aborts them.
    shutdown_deadline_ms: u64 = "10s", "shutdown_deadline_ms",
        SettingKind::Millis { min: 0, max: 600_000 };
    /// How long a node that is asked to stop keeps serving while `/v1/ready` returns 503. Set it to
    /// the time that its load balancer takes to notice.
    shutdown_notice_ms: u64 = "0", "shutdown_notice_ms",
        SettingKind::Millis { min: 0, max: 600_000 };
    /// The maximum time that a node keeps serving after SIGTERM until it is safe to stop, as judged
    /// by `stemedb node ok-to-stop`. Nodes that wait together stop one at a time. SIGINT ends the
    /// wait.
    shutdown_wait_ms: u64 = "0", "shutdown_wait_ms",
        SettingKind::Millis { min: 0, max: 86_400_000 };
    /// The maximum clock offset: a node whose wall clock is off by more than this refuses writes.
    clock_offset_max_ms: u64 = "10s", "clock_offset_max_ms",
        SettingKind::Millis { min: 100, max: 3_600_000 };
    /// Continues even though the wall clock jumped or is behind the stamps already issued. Use it
    /// once, then remove it.
    accept_clock_jump: bool = "false", "accept_clock_jump", SettingKind::Switch;
    /// The engine of the index. Changing it rebuilds the index from the claim log at the next
    /// start.
    index_engine: Engine = "sled", "index.engine", SettingKind::Word(Engine::WORDS);
    /// Memory the index may use for its cache.
    index_cache_bytes: u64 = "64MiB", "index.cache_bytes",
        SettingKind::Bytes { min: MIB, max: 1024 * GIB };
    /// The maximum size of a segment of the claim log. New segments grow with the log, from 2 MiB.
    log_segment_bytes_max: u64 = "64MiB", "log.segment_bytes_max",
        SettingKind::Bytes { min: MIB, max: GIB };
    /// The minimum free space on the disks of the log and the index. Below it, other nodes store
    /// new records; if too few can, writes get 503, or 507 from a single node. A rebuild or
    /// conversion waits until it fits above this reserve.
    disk_free_bytes_min: u64 = "256MiB", "disk.free_bytes_min",
        SettingKind::Bytes { min: 0, max: 1 << 50 };
    /// How fast the scrubber re-reads the claim log, per second; 0 switches it off.
    scrub_bytes_per_second: u64 = "2MiB", "scrub.bytes_per_second",
        SettingKind::Bytes { min: 0, max: 64 * GIB };
    /// How fast this node fetches missing records, per second. Most of them belong to partitions
    /// that were just assigned to it.
    repair_bytes_per_second: u64 = "16MiB", "repair.bytes_per_second", REPAIR_RATE;
    /// The percentage of garbage allowed in a sealed segment before it is rewritten. After
    /// partitions have moved away, and on a full disk, the limit is 2. With 100, a segment is
    /// rewritten only after an erasure or by `stemedb node compact`.
    compaction_garbage_percent: u64 = "50", "compaction.garbage_percent",
        SettingKind::Count { min: 1, max: 100 };
    /// Where this node backs up its log: a directory on another disk, or s3://bucket/folder with
    /// the usual AWS_ variables. All nodes of a cluster may share one address. If unset, there are
    /// no backups.
    backup_address: String = "", "backup.address", SettingKind::Text;
    /// The file with the key that encrypts backups; `stemedb cluster keygen --backup` creates one.
    /// Additional keys in it only decrypt older backups. Keep a copy elsewhere: no restore works
    /// without it.
    backup_key_file: Option<PathBuf> = "", "backup.key_file", SettingKind::Path;
    /// How often new records are backed up. If all nodes of a cluster are lost at once, the records
    /// since the last backup are lost too.
    backup_every_ms: u64 = "5s", "backup.every_ms",
        SettingKind::Millis { min: 100, max: 86_400_000 };
    /// For how many days the last backup of each day is kept; the newest backup is always kept.
    backup_keep_days: u64 = "7", "backup.keep_days", SettingKind::Count { min: 0, max: 3_650 };
    /// The backup address from which new nodes restore their cluster instead of creating an empty
    /// one. It needs a roster, and is ignored once the cluster exists.
    restore_from: String = "", "restore.from", SettingKind::Text;
    /// The id of the cluster to restore, or a prefix of it, if restore.from has backups of several
    /// clusters.
    restore_cluster: String = "", "restore.cluster", SettingKind::Text;
    /// Restores only the records received up to this time. Default: all records.
    restore_until: Option<jiff::Timestamp> = "", "restore.until", SettingKind::Time;
    /// The ids of previously restored clusters whose records restore.cluster or restore.until may
    /// discard, comma-separated. A restore that would discard those of any other is refused, and
    /// names the ids.
    restore_discard: String = "", "restore.discard", SettingKind::Text;
    /// The maximum number of records waiting to be written; beyond it, writes get 503 with
    /// `Retry-After`.
    write_queue_max: u64 = "8192", "write.queue_max", SettingKind::Count { min: 1, max: 1_000_000 };
    /// How long a write may take before it is answered with 503. The record may still become
    /// durable.
    write_deadline_ms: u64 = "5s", "write.deadline_ms",
        SettingKind::Millis { min: 10, max: 600_000 };
    /// The maximum time that an owner may take to sync a write before another node stands in for
    /// it; the wait is shorter when owners are faster. A bulk upload gets it for every 32 records.
    write_owner_deadline_ms: u64 = "100ms", "write.owner_deadline_ms",
        SettingKind::Millis { min: 1, max: 60_000 };
    /// How long a read waits for one node before it also asks another. A relayed query waits up
    /// to ten times as long for an owner that is usually slow.
    read_hedge_ms: u64 = "20ms", "read.hedge_ms", SettingKind::Millis { min: 1, max: 60_000 };
    /// How long a read waits for other nodes in total before it gets 503.
    read_deadline_ms: u64 = "2s", "read.deadline_ms", SettingKind::Millis { min: 10, max: 600_000 };
    /// Memory for the cached answers to repeated queries. An answer with three short claims takes
    /// about 8 KiB.
    read_cache_bytes: u64 = "96MiB", "read.cache_bytes",
        SettingKind::Bytes { min: 0, max: 1024 * GIB };
    /// The maximum number of concurrent subscribers to `GET /v1/feed`; further ones get 503 with
    /// `Retry-After`.
    feed_readers_max: u64 = "1024", "feed.readers_max",
        SettingKind::Count { min: 0, max: 1_000_000 };
    /// Whether this node keeps a text index of its claims, in `search/` in data_dir, for
    /// `stemedb search` and `stemedb show names`. Without it, only claims with a vector
    /// or an image are indexed.
    search_enabled: bool = "true", "search.enabled", SettingKind::Switch;
    /// How much memory `stemedb learn` may use on this node for the questions that it compares. If
    /// they need more, it learns from a sample of them.
    learn_memory_bytes_max: u64 = "256MiB", "learn.memory_bytes_max",
        SettingKind::Bytes { min: MIB, max: 1024 * GIB };
    /// How often the cluster runs `stemedb learn` automatically; 0 switches it off. The leader runs
    /// it if there are new records, so set it on every node.
    learn_every_ms: u64 = "0", "learn.every_ms", SettingKind::Millis { min: 0, max: 2_592_000_000 };
    /// The disk space for the audit log (`GET /v1/audit`), in `audit/` in data_dir; requests other
    /// than queries get an additional quarter of this. 0 switches it off.
    audit_bytes_max: u64 = "64MiB", "audit.bytes_max",
        SettingKind::Bytes { min: 0, max: 1024 * GIB };
    /// The maximum age of audit log entries, in days.
    audit_keep_days: u64 = "30", "audit.keep_days", SettingKind::Count { min: 1, max: 3_650 };
    /// Whether every entry of the audit log also goes to standard output, as one line of JSON.
    audit_stdout: bool = "false", "audit.stdout", SettingKind::Switch;
    /// The file with an access key that may do everything; `stemedb cluster keygen --access`
    /// creates one. The cluster adds the key once, and is never open to clients without a key.
    access_root_key_file: Option<PathBuf> = "", "access.root_key_file", SettingKind::Path;
    /// Like access.root_key_file, for a key that may only read metrics.
    access_metrics_key_file: Option<PathBuf> = "", "access.metrics_key_file", SettingKind::Path;
    /// The id of the cluster that this node must belong to; a node of another cluster does not
    /// start. If unset, any cluster is accepted.
    cluster_id: Option<ClusterId> = "", "cluster.id", SettingKind::Cluster;
    /// Who changes the members; set it on every node. With `automatic`, a new node with the cluster
    /// key is admitted, or replaces the member that had its node_name.
    cluster_membership: MembershipMode = "manual", "cluster.membership",
        SettingKind::Word(MembershipMode::WORDS);
    /// The roster for automatic membership: a file with the node_name of each desired member, one
    /// per line. These nodes create the cluster, and any other member is drained.
    cluster_roster_file: Option<PathBuf> = "", "cluster.roster_file", SettingKind::Path;
    /// How long the roster must stay the same before a member that it leaves out is drained.
    cluster_shrink_delay_ms: u64 = "30s", "cluster.shrink_delay_ms",
        SettingKind::Millis { min: 0, max: 86_400_000 };
    /// The StatefulSet of this node's pod, whose replicas are the roster.
    kubernetes_stateful_set: Option<HostAddress> = "", "kubernetes.stateful_set", SettingKind::Host;
    /// The Kubernetes node of this pod. Its label `topology.kubernetes.io/zone` is the default of
    /// zone.
    kubernetes_node: Option<HostAddress> = "", "kubernetes.node", SettingKind::Host;
    /// The maximum body size of a request with one envelope.
    http_body_bytes_max: u64 = "256KiB", "http.body_bytes_max",
        SettingKind::Bytes { min: KIB, max: GIB };
    /// The maximum body size of a request with a source.
    http_source_bytes_max: u64 = "2400KiB", "http.source_bytes_max",
        SettingKind::Bytes { min: KIB, max: GIB };
    /// The maximum size of a line of `POST /v1/records`, which may hold a source.
    http_line_bytes_max: u64 = "2400KiB", "http.line_bytes_max",
        SettingKind::Bytes { min: KIB, max: GIB };
    /// The maximum number of lines of `POST /v1/records` that are verified and written together.
    http_batch_lines_max: u64 = "512", "http.batch_lines_max",
        SettingKind::Count { min: 1, max: 100_000 };
    /// A batch of `POST /v1/records` is written once its lines have this many bytes.
    http_batch_bytes_max: u64 = "1MiB", "http.batch_bytes_max",
        SettingKind::Bytes { min: KIB, max: GIB };
    /// How long a batch of `POST /v1/records` that is not full waits for more lines.
    http_batch_linger_ms: u64 = "2ms", "http.batch_linger_ms",
        SettingKind::Millis { min: 0, max: 60_000 };
    /// The maximum number of batches in flight for one `POST /v1/records`.
    http_batches_in_flight_max: u64 = "4", "http.batches_in_flight_max",
        SettingKind::Count { min: 1, max: 64 };
    /// How much of the results of one `POST /v1/records` is buffered until the request has fully
    /// arrived. Beyond that the response begins early, and some load balancers then stop sending
    /// the request.
    http_results_bytes_max: u64 = "64MiB", "http.results_bytes_max",
        SettingKind::Bytes { min: KIB, max: GIB };
    /// How long an HTTP/1.1 connection may wait for its next request. Keep it above the idle
    /// timeout of the load balancer: if the node closes first, a request in transit is lost.
    http_idle_ms_max: u64 = "100s", "http.idle_ms_max",
        SettingKind::Millis { min: 100, max: 3_600_000 };
    /// The maximum number of open connections on each of the two listeners. To make room for a new
    /// one, the connection that has been idle longest is closed.
    http_connections_max: u64 = "4096", "http.connections_max",
        SettingKind::Count { min: 1, max: 1_000_000 };
    /// The maximum number of concurrent requests; further ones get 503 with `Retry-After`. Health
    /// and metrics requests do not count, and uploads and exports use at most half of the slots.
    /// Once only a quarter of the slots is free, a body that arrives at less than 1 KiB per second
    /// is refused and, if there are several client addresses, one that holds a quarter gets no
    /// more.
    http_inflight_requests_max: u64 = "1024", "http.inflight_requests_max",
        SettingKind::Count { min: 1, max: 1_000_000 };
    /// How long a request may take until its response begins; after that it gets 503. Streams are
    /// exempt.
    http_request_ms_max: u64 = "30s", "http.request_ms_max",
        SettingKind::Millis { min: 100, max: 3_600_000 };
    /// How long a client may pause while it sends a body; then it gets 408.
    http_body_pause_ms_max: u64 = "30s", "http.body_pause_ms_max",
        SettingKind::Millis { min: 100, max: 3_600_000 };
    /// How long a client may pause while it reads a response; then its connection is closed,
    /// because the response occupies memory.
    http_answer_pause_ms_max: u64 = "30s", "http.answer_pause_ms_max",
        SettingKind::Millis { min: 100, max: 3_600_000 };
    /// This node's certificate for clients and operators, with its chain, in PEM. If set, both
    /// listeners serve only HTTPS; otherwise they serve HTTP. A renewed certificate is loaded
    /// within 5 s, or on SIGHUP.
    http_tls_cert_file: Option<PathBuf> = "", "http.tls_cert_file", SettingKind::Path;
    /// The private key for http.tls_cert_file, in PEM. Only this node may read it.
    http_tls_key_file: Option<PathBuf> = "", "http.tls_key_file", SettingKind::Path;
    /// The origins of web pages that may call this node from a browser, comma-separated, like
    /// `https://app.example.com`; `*` allows all. If unset, none are allowed.
    http_cors_origins: String = "", "http.cors_origins", SettingKind::Origins;
    /// The host names by which clients and operators reach this node, comma-separated, like
    /// `db.example.com,db-1`. A request for another name gets 403, so no web page can read an open
    /// cluster by DNS rebinding. IP addresses and `localhost` are always allowed. If unset, all
    /// names are allowed, except that an open node on loopback refuses names that a page may have
    /// rebound.
    http_hosts: String = "", "http.hosts", SettingKind::Hosts;
    /// The load balancers in front of this node, as addresses or networks, comma-separated, like
    /// `10.0.0.7,192.168.0.0/16`. Their `X-Forwarded-For` header is trusted as the client's
    /// address: in the audit log, and wherever clients are identified by address.
    http_proxies: String = "", "http.proxies", SettingKind::Networks;
    /// The default number of questions per page of an answer.
    http_page_default: u64 = "100", "http.page_default",
        SettingKind::Count { min: 1, max: 100_000 };
    /// The maximum number of questions per page that a query may ask for.
    http_page_max: u64 = "1000", "http.page_max", SettingKind::Count { min: 1, max: 100_000 };
    /// The maximum size of the answer to one question, like `4MiB`; the same on every node. A
    /// longer answer lists only its strongest claims, and `meta.more_claims` says where to
    /// continue. 0 sets no limit, which programs that ignore that field expect.
    http_answer_bytes_max: u64 = "0", "http.answer_bytes_max",
        SettingKind::Bytes { min: 0, max: GIB };
    /// Meters the usage of each client address in a cluster without access keys, and returns 429 to
    /// those over the next three limits. An address also gets at most a quarter of
    /// `http.inflight_requests_max`. Clients behind a load balancer share its address, unless
    /// `http.proxies` names it. Keys have their own limits.
    meter_enabled: bool = "false", "meter.enabled", SettingKind::Switch;
    /// The maximum requests per second for a client address; 0 sets no limit.
    meter_requests: u64 = "1000", "meter.requests",
        SettingKind::Count { min: 0, max: 1_000_000_000 };
    /// The maximum bytes per second that a client address sends and receives; 0 sets no limit.
    meter_bytes: u64 = "64MiB", "meter.bytes", SettingKind::Bytes { min: 0, max: 1024 * GIB };
    /// The maximum total time per second spent answering the requests of a client address; 0 sets
    /// no limit.
    meter_time_ms: u64 = "2s", "meter.time_ms", SettingKind::Millis { min: 0, max: 3_600_000 };
    /// The `OpenID` Connect issuer that authenticates people for `stemedb key login`, like
    /// `https://login.example.com`; the same on every node. If unset, login is off.
    login_issuer: String = "", "login.issuer", SettingKind::Issuer;
    /// The client id of the cluster at the issuer.
    login_client_id: String = "stemedb", "login.client_id", SettingKind::Text;
    /// The client secret, which some issuers require even from programs on people's own machines. A
    /// node gives it to every client that asks how to log in.
    login_client_secret: String = "", "login.client_secret", SettingKind::Text;
    /// The redirect URIs registered at the issuer for `stemedb key login`, comma-separated, like
    /// `http://127.0.0.1:18184/callback`; the command uses the first whose port is free. Default:
    /// any port of `http://127.0.0.1/`.
    login_redirect_uris: String = "", "login.redirect_uris", SettingKind::Redirects;
    /// The scopes that a login requests besides `openid`, comma-separated. Default: `profile`,
    /// `email`, and `groups` if the issuer supports it.
    login_scopes: String = "", "login.scopes", SettingKind::Text;
    /// The rights of people who log in, based on what the issuer says about them. Rights and limits
    /// are those of keys:
    /// `groups=dba: root; realm_access.roles=sales: read crm://, feed, rate 200`.
    login_grants: String = "", "login.grants", SettingKind::Grants;
    /// For how many hours a login lasts.
    login_hours: u64 = "12", "login.hours", SettingKind::Count { min: 1, max: 720 };
    /// A second issuer, whose tokens jobs send with `stemedb key login --token`, like
    /// `https://token.actions.githubusercontent.com`; the same on every node.
    login_job_issuer: String = "", "login.job_issuer", SettingKind::Issuer;
    /// The audience that the tokens of jobs must be issued for.
    login_job_audience: String = "stemedb", "login.job_audience", SettingKind::Text;
    /// The rights of jobs, in the form of `login.grants`: `repository=acme/maps: write geo://`.
    login_job_grants: String = "", "login.job_grants", SettingKind::Grants;
    /// For how many hours the login of a job lasts.
    login_job_hours: u64 = "1", "login.job_hours", SettingKind::Count { min: 1, max: 720 };
    /// The log format: human-readable text, or one JSON object per line.
    logging_format: LogFormat = "text", "logging.format", SettingKind::Word(LogFormat::WORDS);
    /// Which log lines are written, as `level` or `target=level`, comma-separated. The Raft library
    /// logs every heartbeat, so it stays off unless it is named, as in `info,openraft=info`. The
    /// node itself logs changes of leader.
    logging_filter: String = "info,openraft=off", "logging.filter", SettingKind::Text;
    /// The OpenTelemetry collector that gets traces by OTLP over HTTP, like
    /// `http://127.0.0.1:4318`. If unset, nothing is traced.
    tracing_otlp_endpoint: Option<url::Url> = "", "tracing.otlp_endpoint", SettingKind::Url;
    /// The percentage of requests without a `traceparent` header that are traced. A request with
    /// one is traced if the header says so.
    tracing_sample_percent: u64 = "1", "tracing.sample_percent",
        SettingKind::Count { min: 0, max: 100 };
}

impl SettingRow {
    /// Looks up a setting by its key.
    pub fn of_key(key: &str) -> Option<&'static Self> {
        ALL.iter().find(|setting| setting.key == key)
    }

    /// Returns the setting's environment variable: `STEMEDB_` and the key, unless there is a
    /// standard name such as `RUST_LOG`.
    pub fn variable(&self) -> String {
        match self.standard_variable() {
            Some(name) => name.to_owned(),
            None => format!("STEMEDB_{}", self.key.replace('.', "_").to_uppercase()),
        }
    }

    fn standard_variable(&self) -> Option<&'static str> {
        match self.key {
            "logging.filter" => Some("RUST_LOG"),
            "tracing.otlp_endpoint" => Some(otel::ENDPOINT),
            _ => None,
        }
    }

    /// Returns the setting's flag, without the leading dashes.
    pub fn flag(&self) -> String {
        self.key.replace(['.', '_'], "-")
    }

    /// Returns the setting's value in `settings`, as written in an environment variable; empty if
    /// unset.
    pub fn value(&self, settings: &Settings) -> String {
        (self.show)(settings, self.kind)
    }
}

impl Settings {
    /// The name of this node, if its membership is automatic.
    pub fn automatic_name(&self) -> Option<&str> {
        let name = self.node_name.as_ref().or(self.advertise_host.as_ref())?;
        (self.cluster_membership == MembershipMode::Automatic).then_some(name.as_str())
    }

    /// The folder of the claim log: `wal_dir`, or `wal` below `data_dir`.
    pub fn wal_folder(&self) -> PathBuf {
        self.wal_dir
            .clone()
            .unwrap_or_else(|| self.data_dir.join("wal"))
    }

    /// The folder of the index: `db_dir`, or `db` below `data_dir`.
    pub fn db_folder(&self) -> PathBuf {
        self.db_dir
            .clone()
            .unwrap_or_else(|| self.data_dir.join("db"))
    }
}

impl Default for Settings {
    fn default() -> Self {
        let mut settings = Self::blank();
        for row in ALL.iter().filter(|row| !row.default.is_empty()) {
            let read = (row.read)(&mut settings, row.default, row.kind);
            assert!(read.is_some(), "the default of {} is of its kind", row.key);
        }
        settings
    }
}

#[cfg(test)]
mod tests;
