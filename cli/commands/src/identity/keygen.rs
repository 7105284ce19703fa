//! `stemedb identity add` and `stemedb cluster keygen`: generate secret keys.

use crate::identity::secrets::{
    new_access_key, new_cluster_key, rotate_cluster_key, write_cluster_key,
};
use clap::Arg;
use clap::builder::Resettable;
use node::cluster_key::{ClusterKeyFile, KeyChangeStep};
use node::kubernetes::KubernetesApi;
use serde_json::json;
use signing::key_folder::{KeyFolder, NamedKey, OWN_KEY, write_new};
use std::error::Error;
use std::path::{Path, PathBuf};
use storage::disk::StdDisk;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::shell_word;

/// Generates a signing key, a cluster key or a backup key.
#[derive(Clone, Debug, clap::Args)]
pub struct KeygenCommand {
    /// The file to write, mode 600 [default: default.key in the key folder, which signs unless
    /// --key is given]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// The source's display name
    #[arg(long, default_value = "me")]
    pub name: String,
    /// Generates a cluster key [default file: cluster.key]
    #[arg(long, conflicts_with = "name")]
    pub cluster: bool,
    /// Generates a key that encrypts backups instead
    #[arg(long, conflicts_with_all = ["name", "cluster"])]
    pub backup: bool,
    /// Generates an access key instead, for access.root_key_file or access.metrics_key_file
    #[arg(long, conflicts_with_all = ["name", "cluster", "backup", "rotate", "keep"])]
    pub access: bool,
    /// In a pod: creates this Secret with cluster.key, root.key and metrics.key, unless it exists
    #[arg(
        long,
        value_name = "NAME",
        conflicts_with_all = ["name", "out", "backup", "access", "rotate"]
    )]
    pub kubernetes_secret: Option<String>,
    /// Takes the next of three steps to rotate the cluster key in this file: add the new key, use
    /// it, drop the old one
    #[arg(
        long,
        value_name = "FILE",
        requires = "cluster",
        conflicts_with = "out"
    )]
    pub rotate: Option<PathBuf>,
    /// Also changes the secret of the set checksums, if the file leaked. Each node then rebuilds
    /// its index
    #[arg(long, requires = "rotate")]
    pub sets: bool,
    /// Keeps an existing cluster key and succeeds, for scripts that run again
    #[arg(long, requires = "cluster", conflicts_with = "rotate")]
    pub keep: bool,
}

impl KeygenCommand {
    /// Hides the flags that do not apply to `identity add`.
    pub(crate) fn for_identity(flag: Arg) -> Arg {
        let is_shown = matches!(flag.get_id().as_str(), "out" | "name");
        flag.hide(!is_shown)
    }

    /// Adapts a flag for `cluster keygen`, where `--cluster` is implied.
    pub(crate) fn for_cluster(flag: Arg) -> Arg {
        match flag.get_id().as_str() {
            "cluster" | "name" => flag.hide(true),
            "out" => flag.help(
                "The file to write, mode 600 [default: cluster.key, backup.key or access.key]",
            ),
            "rotate" | "keep" => flag.requires(Resettable::Reset).conflicts_with("backup"),
            _ => flag,
        }
    }

    /// Sets `--cluster`, unless a backup key or an access key was requested.
    pub(crate) fn of_cluster(self) -> Self {
        let cluster = !(self.backup || self.access);
        Self { cluster, ..self }
    }

    /// Writes the new key, and prints the agent's id or the key file's path. The secret is never
    /// printed.
    ///
    /// # Errors
    ///
    /// Fails if the file exists or cannot be written; see [`NamedKey::write`].
    pub fn run(&self, keys: &Path, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
        if let Some(name) = &self.kubernetes_secret {
            return create_secret(name, console);
        }
        if self.access {
            let path = self.out.clone().unwrap_or_else(|| "access.key".into());
            // No trailing newline: the Prometheus Operator would copy it into an HTTP header.
            write_new(&path, &new_access_key()?)?;
            if console.is_json {
                return Ok(console.json(&json!({"file": path}))?);
            }
            return Ok(console.line(format_args!(
                "{}: give every node a copy, and its path as access.root_key_file or \
                 access.metrics_key_file",
                path.display()
            ))?);
        }
        if self.cluster {
            return self.run_for_cluster(console);
        }
        if self.backup {
            let path = self.out.clone().unwrap_or_else(|| "backup.key".into());
            crate::identity::secrets::write_backup_key(&path)?;
            if console.is_json {
                return Ok(console.json(&json!({"file": path}))?);
            }
            return Ok(console.line(format_args!(
                "{}: give every node a copy, and its path as backup.key_file. Keep one more copy \
                 elsewhere: no backup can be restored without it",
                path.display()
            ))?);
        }
        let path = self.out.clone().unwrap_or_else(|| keys.join(OWN_KEY));
        let key = NamedKey::generate(&self.name)?;
        if self.out.is_none() && path.exists() {
            let file = format!("{}.key", self.name);
            let beside = KeyFolder::new(keys, true).place_of(&key, Some(&file));
            let way_on = match beside.exists() {
                true => "`stemedb identity list` lists the signing keys".to_owned(),
                false => format!(
                    "for another signing key, add `--out {}`, and then sign with `--key {}`",
                    shell_word(&beside.to_string_lossy()),
                    shell_word(&self.name)
                ),
            };
            return Err(CommandFailure::Refused(format!(
                "{} exists; a key is never overwritten: {way_on}",
                path.display()
            )));
        }
        key.write(&path)?;
        if console.is_json {
            return Ok(
                console.json(&json!({"agent_id": key.agent_id().to_string(), "file": path}))?
            );
        }
        Ok(console.line(key.agent_id())?)
    }

    fn run_for_cluster(&self, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
        if let Some(path) = &self.rotate {
            return rotate(path, self.sets, console);
        }
        let path = self
            .out
            .clone()
            .unwrap_or_else(|| PathBuf::from("cluster.key"));
        if self.keep && path.exists() {
            ClusterKeyFile::read(&StdDisk, &path).map_err(|error| {
                CommandFailure::of("the existing file is not a valid key", &error)
            })?;
        } else {
            write_cluster_key(&path)?;
        }
        if console.is_json {
            return Ok(console.json(&json!({"file": path}))?);
        }
        let path = path.display();
        Ok(console.line(format_args!(
            "{path}: give every node a copy, and its path as cluster_key_file"
        ))?)
    }
}

/// Creates the Kubernetes Secret with the keys of a new cluster, unless it exists.
fn create_secret(name: &str, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    let failed = |error: &dyn Error| CommandFailure::of(format!("cannot create {name}"), error);
    let files = [
        ("cluster.key", new_cluster_key()?),
        ("root.key", new_access_key()?),
        ("metrics.key", new_access_key()?),
    ];
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = (runtime.enable_all().build()).map_err(|error| failed(&error))?;
    let create = async {
        KubernetesApi::of_pod()?
            .create_secret(name, &files.into())
            .await
    };
    let is_new = runtime.block_on(create).map_err(|error| failed(&error))?;
    if console.is_json {
        return Ok(console.json(&json!({"secret": name, "is_new": is_new}))?);
    }
    let outcome = if is_new {
        "was created"
    } else {
        "already exists and was not changed"
    };
    Ok(console.line(format_args!("the Secret {name} {outcome}"))?)
}

/// Performs the next step of a cluster key rotation, and prints what to do before the following
/// one.
fn rotate(
    path: &Path,
    with_sets: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let step = rotate_cluster_key(path, with_sets)?;
    let (word, then) = match step {
        KeyChangeStep::Added => ("added", "then run this again: the next key will be used"),
        KeyChangeStep::Used => ("used", "then run this again: the old key will be dropped"),
        KeyChangeStep::Dropped => ("dropped", "then the change is done"),
    };
    if console.is_json {
        return Ok(console.json(&json!({"file": path, "step": word}))?);
    }
    let path = path.display();
    Ok(console.line(format_args!(
        "{path}: {word}. Give every node a copy and send each SIGHUP; {then}"
    ))?)
}
