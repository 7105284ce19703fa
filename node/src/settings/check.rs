//! Finds settings that are valid by themselves but contradict each other. It uses neither disk nor
//! network.

use super::problem::SettingProblem;
use super::{LoadedSettings, MembershipMode, SettingRow, Settings};
use std::net::SocketAddr;
use std::path::{Component, Path, PathBuf};

/// All contradictions between settings.
pub(super) fn contradictions(loaded: &LoadedSettings) -> Vec<SettingProblem> {
    let settings = &loaded.settings;
    let mut problems = Vec::new();
    let mut wrong = |key: &'static str, reason: String| {
        if let Some(setting) = SettingRow::of_key(key) {
            problems.push(SettingProblem::Contradiction {
                key,
                origin: loaded.origin(setting).clone(),
                reason,
            });
        }
    };
    let has_seeds = !settings.seeds.0.is_empty();
    match &settings.cluster_key_file {
        None => {
            let needs_key = "needs cluster_key_file: make a key with `stemedb cluster keygen` \
                             and give every node a copy";
            if has_seeds {
                wrong("seeds", needs_key.to_owned());
            }
            if settings.cluster_id.is_some() {
                wrong("cluster.id", needs_key.to_owned());
            }
        }
        Some(file) => {
            if plain(file).starts_with(plain(&settings.data_dir)) {
                let reason = "must be outside data_dir, so that losing the data does not lose the \
                    cluster key";
                wrong("cluster_key_file", reason.to_owned());
            }
            for (key, address) in [
                ("rpc_addr", settings.rpc_addr),
                ("gossip_addr", settings.gossip_addr),
            ] {
                // If the address was not set, the node finds the address to advertise by itself.
                if loaded.origins.contains_key(key)
                    && address.ip().is_unspecified()
                    && settings.advertise_host.is_none()
                {
                    let reason = format!(
                        "listens on {address}, which other nodes cannot connect to: set \
                         advertise_host"
                    );
                    wrong(key, reason);
                }
            }
        }
    }
    if let Some(file) = &settings.backup_key_file
        && plain(file).starts_with(plain(&settings.data_dir))
    {
        let reason = "must be outside data_dir, so that losing the data does not lose the backups";
        wrong("backup.key_file", reason.to_owned());
    }
    let certificate = ("http.tls_cert_file", &settings.http_tls_cert_file);
    let key = ("http.tls_key_file", &settings.http_tls_key_file);
    for ((one, file), (other, other_file)) in [(certificate, key), (key, certificate)] {
        if file.is_some() && other_file.is_none() {
            wrong(
                one,
                format!("needs {other}: set both the certificate and its key"),
            );
        }
    }
    if !settings.login_issuer.is_empty() && settings.login_grants.is_empty() {
        let reason = "needs login.grants: without it, a login grants no rights";
        wrong("login.issuer", reason.to_owned());
    }
    if !settings.login_job_issuer.is_empty() && settings.login_job_grants.is_empty() {
        let reason = "needs login.job_grants: without it, a login grants no rights";
        wrong("login.job_issuer", reason.to_owned());
    }
    if settings.bootstrap_expect.is_some() && !has_seeds {
        wrong(
            "bootstrap_expect",
            "needs seeds, so that the founding nodes can find each other".to_owned(),
        );
    }
    for (key, reason) in unmet_by_membership(settings) {
        wrong(key, reason.to_owned());
    }
    for (key, address, other) in shared_addresses(settings) {
        wrong(key, format!("is {address}, where {other} listens already"));
    }
    problems
}

/// Returns each automatic-membership setting that lacks or contradicts another, with the reason.
fn unmet_by_membership(settings: &Settings) -> impl Iterator<Item = (&'static str, &'static str)> {
    let is_automatic = settings.cluster_membership == MembershipMode::Automatic;
    let has_file = settings.cluster_roster_file.is_some();
    let has_set = settings.kubernetes_stateful_set.is_some();
    let needs_automatic = "needs cluster.membership = \"automatic\"";
    let checks = [
        (
            is_automatic && settings.cluster_key_file.is_none(),
            "cluster.membership",
            "needs cluster_key_file: only nodes with that key are admitted",
        ),
        (
            is_automatic && settings.automatic_name().is_none(),
            "cluster.membership",
            "needs node_name, which identifies a node after it loses its disk",
        ),
        (
            has_file && !is_automatic,
            "cluster.roster_file",
            needs_automatic,
        ),
        (
            has_set && !is_automatic,
            "kubernetes.stateful_set",
            needs_automatic,
        ),
        (
            has_file && has_set,
            "cluster.roster_file",
            "contradicts kubernetes.stateful_set: a cluster has one roster",
        ),
        (
            (has_file || has_set) && settings.bootstrap_expect.is_some(),
            "bootstrap_expect",
            "contradicts the roster, which already lists the founding nodes",
        ),
        (
            !(settings.restore_from.is_empty() || has_file || has_set),
            "restore.from",
            "needs a roster (cluster.roster_file); without one, run `stemedb restore`",
        ),
    ];
    (checks.into_iter()).filter_map(|(is_unmet, key, reason)| is_unmet.then_some((key, reason)))
}

/// A path without its `.` components.
fn plain(path: &Path) -> PathBuf {
    path.components()
        .filter(|step| *step != Component::CurDir)
        .collect()
}

/// TCP addresses that two settings share. Port 0 is never shared: the system chooses a new port
/// each time.
fn shared_addresses(settings: &Settings) -> Vec<(&'static str, SocketAddr, &'static str)> {
    let bind = ("bind_addr", settings.bind_addr);
    let admin = ("admin_addr", settings.admin_addr);
    let rpc = ("rpc_addr", settings.rpc_addr);
    let pairs = [(admin, bind), (rpc, bind), (rpc, admin)];
    let same = pairs
        .into_iter()
        .filter(|((_, one), (_, other))| one == other && one.port() != 0);
    same.map(|((key, address), (other, _))| (key, address, other))
        .collect()
}
