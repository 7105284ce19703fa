//! `stemedb identity`: lists, exports and imports the signing keys in the key folder.
//!
//! An export is a concatenation of key files, each followed by its file name. An import never
//! overwrites a key.

mod directory;
pub(crate) mod keygen;
pub(crate) mod links;
pub(crate) mod secrets;

use crate::assert::AssertCommand;
use host::text_input;
use serde_json::{Value, json};
use signing::key_folder::{KeyFolder, NamedKey, OWN_KEY, StoredKey, find};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;
use terminal::file::OutputFile;
use terminal::text::{date, grouped, harmless};

/// Prefix of the line that gives a key's file name in an export.
const FILE_LINE: &str = "# file: ";

/// Commands for the keys that sign on this machine.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum KeysCommand {
    /// Lists the signing keys and their sources
    List,
    /// Shows a signing key, without its secret
    Show {
        /// The key's name, or a prefix of its source's id
        key: String,
    },
    /// Publishes a source's name, so that others see it beside its id
    Publish {
        /// The key's name, or a prefix of its source's id
        key: String,
    },
    /// Writes signing keys to a file, for another machine or a backup
    ///
    /// Whoever holds the file can sign as these sources.
    Export {
        /// The keys' names, or prefixes of their sources' ids [default: all]
        keys: Vec<String>,
        /// The file to write, which only you can read
        #[arg(long, value_name = "FILE")]
        out: PathBuf,
    },
    /// Adds the keys of an exported file, or a key file, to the key folder
    #[command(name = "import", alias = "take")]
    Take {
        /// The file to import
        file: PathBuf,
    },
}

impl KeysCommand {
    /// Runs the subcommand on the key folder. Only `publish` contacts a node.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if the key does not exist, or an import would overwrite another
    /// key. [`CommandFailure::Failed`] if a file cannot be read or written.
    pub fn run(
        &self,
        client: impl FnOnce() -> Result<NodeClient, CommandFailure>,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let folder = KeyFolder::new(keys, false);
        let stored = folder.stored();
        match self {
            Self::List => list(&stored, console),
            Self::Show { key } => {
                let found = find(&stored, key)?;
                if console.is_json {
                    return Ok(console.json(&as_json(found))?);
                }
                let since = found.key.source_since.map(date);
                for (what, text) in [
                    ("name", harmless(&found.key.name)),
                    ("source", found.key.agent_id().to_string()),
                    ("file", found.path.display().to_string()),
                    ("source since", since.unwrap_or_else(|| "-".to_owned())),
                ] {
                    console.line(format_args!("{what:<14}{text}"))?;
                }
                Ok(())
            }
            Self::Publish { key } => {
                let StoredKey { path, key } = find(&stored, key)?;
                let subject = format!("agent://{}", key.agent_id());
                let mut named = AssertCommand::text(subject, "name", &key.name);
                named.signing.key = Some(path.clone());
                named.run(&client()?, keys, console)
            }
            Self::Export { keys, out } => {
                let named: Result<Vec<_>, _> = keys.iter().map(|key| find(&stored, key)).collect();
                let chosen = match keys.is_empty() {
                    true => stored.iter().collect(),
                    false => named?,
                };
                export(&chosen, out).map_err(|error| {
                    CommandFailure::of(format!("cannot write {}", out.display()), &error)
                })?;
                print_count(chosen.len(), "exported", console)
            }
            Self::Take { file } => {
                let taken = take(&folder, &stored, file)?;
                print_count(taken, "taken", console)
            }
        }
    }
}

fn print_count(
    count: usize,
    what: &str,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    if console.is_json {
        return Ok(console.json(&json!({ what: count }))?);
    }
    let keys = if count == 1 { "key" } else { "keys" };
    Ok(console.line(format_args!("{} {keys} {what}", grouped(count as u64)))?)
}

fn list(stored: &[StoredKey], console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    if console.is_json {
        let keys: Vec<_> = stored.iter().map(as_json).collect();
        return Ok(console.json(&json!({ "keys": keys }))?);
    }
    if stored.is_empty() {
        return Ok(console.line("there are no keys yet: `stemedb identity add` makes one")?);
    }
    let mut table = console.table(&["name", "source"]);
    for StoredKey { key, .. } in stored {
        let agent = key.agent_id().to_string();
        table.add_row([harmless(&key.name), console.id(&agent)]);
    }
    Ok(console.line(table)?)
}

fn as_json(stored: &StoredKey) -> Value {
    let StoredKey { path, key } = stored;
    json!({
        "name": key.name,
        "agent_id": key.agent_id().to_string(),
        "file": path,
        "source_since": key.source_since.map(|since| since.ms()),
    })
}

fn export(keys: &[&StoredKey], out: &Path) -> io::Result<()> {
    let mut file = OutputFile::create(out, 0o600)?;
    for StoredKey { path, key } in keys {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        writeln!(file, "{}{FILE_LINE}{name}", key.print())?;
    }
    file.finish()
}

/// Imports the keys in `file` that the folder lacks, and returns their number.
fn take(folder: &KeyFolder, stored: &[StoredKey], file: &Path) -> Result<usize, CommandFailure> {
    let shown = file.display();
    let text = text_input::read(file)
        .map_err(|error| CommandFailure::of(format!("cannot read {shown}"), &error))?;
    let parts = NamedKey::parse_all(&text);
    let parts = parts.filter(|parts| !parts.is_empty()).ok_or_else(|| {
        CommandFailure::Refused(format!("{shown} holds something other than secret keys"))
    })?;
    let mut taken = Vec::new();
    let mut displaced = Vec::new();
    for (part, key) in parts {
        if stored
            .iter()
            .any(|old| old.key.agent_id() == key.agent_id())
        {
            continue;
        }
        let name = part.lines().find_map(|line| line.strip_prefix(FILE_LINE));
        let mut path = folder.place_of(&key, name);
        // Every folder has a default key of its own. The new name sorts after that key's, so that
        // an import from a source of the same name signs as before.
        if name == Some(OWN_KEY) && path.exists() {
            path.set_file_name(format!("imported-{:.16}.key", key.agent_id().to_string()));
            displaced.push(path.clone());
        }
        if path.exists() {
            return Err(CommandFailure::Refused(format!(
                "{} already has a different key in {}, so no key is imported: move that file \
                 away first",
                harmless(&key.name),
                path.display()
            )));
        }
        taken.push((path, key));
    }
    for (path, key) in &taken {
        key.write(path)?;
    }
    for path in displaced {
        tell(format_args!(
            "this key folder keeps its {OWN_KEY}; to sign with the imported one, add --key {}",
            path.display()
        ));
    }
    Ok(taken.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn said(folder: &Path, command: &KeysCommand) -> Result<String, CommandFailure> {
        let mut out = Vec::new();
        let mut console = CommandConsole {
            out: &mut out,
            is_json: false,
            for_person: false,
            color: false,
            columns: 100,
            progress: false,
            now: model::Timestamp::EPOCH,
            database: None,
        };
        let no_node = || unreachable!("no node is asked");
        command.run(no_node, folder, &mut console)?;
        Ok(String::from_utf8(out).unwrap())
    }

    #[test]
    fn keys_are_carried_to_another_machine_and_never_overwrite_one() {
        let place = tempfile::tempdir().unwrap();
        let [here, there, file] = ["here", "there", "keys.txt"].map(|name| place.path().join(name));
        let mut folder = KeyFolder::new(&here, false);
        let ann = folder.key_of("Ann & Söhne").unwrap().agent_id();
        let own = NamedKey::generate("me").unwrap();
        own.write(&here.join(OWN_KEY)).unwrap();
        let listed = said(&here, &KeysCommand::List).unwrap();
        assert!(listed.contains("Ann & Söhne") && listed.contains(&own.agent_id().to_string()));

        let all = KeysCommand::Export {
            keys: Vec::new(),
            out: file.clone(),
        };
        assert_eq!(said(&here, &all).unwrap(), "2 keys exported\n");
        let take = KeysCommand::Take { file };
        assert_eq!(said(&there, &take).unwrap(), "2 keys taken\n");
        assert_eq!(said(&there, &take).unwrap(), "0 keys taken\n");
        let carried = KeyFolder::new(&there, false).key_of("ann & söhne").unwrap();
        assert_eq!(carried.agent_id(), ann);
        let carried = NamedKey::read(&there.join(OWN_KEY)).unwrap();
        assert_eq!(carried.agent_id(), own.agent_id());

        fs::remove_file(there.join(OWN_KEY)).unwrap();
        let other = NamedKey::generate("me").unwrap();
        other.write(&there.join(OWN_KEY)).unwrap();
        assert_eq!(said(&there, &take).unwrap(), "1 key taken\n");
        let kept = NamedKey::read(&there.join(OWN_KEY)).unwrap();
        assert_eq!(kept.agent_id(), other.agent_id());
        assert_eq!(KeyFolder::new(&there, false).stored().len(), 3);

        let elsewhere = place.path().join("elsewhere");
        KeyFolder::new(&elsewhere, false)
            .key_of("Ann & Söhne")
            .unwrap();
        let refused = said(&elsewhere, &take).unwrap_err().to_string();
        assert!(
            refused.contains("Ann & Söhne already has a different key"),
            "{refused}"
        );
    }

    #[test]
    fn a_key_is_found_by_its_name_or_the_beginning_of_its_id() {
        let folder = tempfile::tempdir().unwrap();
        let mut keys = KeyFolder::new(folder.path(), false);
        let id = keys.key_of("Handbook").unwrap().agent_id().to_string();
        let show = |key: &str| {
            let key = key.to_owned();
            said(folder.path(), &KeysCommand::Show { key })
        };
        for known in ["handbook", &id, &id[..6]] {
            assert!(show(known).unwrap().contains(&id), "{known}");
        }
        for unknown in ["", &id[..3], "hand", "zzzz"] {
            assert!(show(unknown).is_err(), "{unknown}");
        }
    }

    #[test]
    fn take_writes_only_inside_the_folder_and_accepts_only_keys() {
        let place = tempfile::tempdir().unwrap();
        let file = place.path().join("odd.txt");
        let take = KeysCommand::Take { file: file.clone() };
        let folder = place.path().join("keys");
        let key = NamedKey::generate("x").unwrap().print();
        for name in ["../x.key", "/tmp/x.key", ".key", "x.txt", "a/b.key"] {
            fs::write(&file, format!("{key}{FILE_LINE}{name}\n")).unwrap();
            fs::remove_dir_all(&folder).ok();
            assert_eq!(said(&folder, &take).unwrap(), "1 key taken\n", "{name}");
            assert_eq!(KeyFolder::new(&folder, false).stored().len(), 1, "{name}");
        }
        for wrong in ["", "hello", &format!("{key}# A StemeDB secret key: torn\n")] {
            fs::write(&file, wrong).unwrap();
            assert!(said(&folder, &take).is_err(), "{wrong}");
        }
    }
}
