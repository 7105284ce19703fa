//! A temporary copy of a folder that cannot be written. A node writes even to start, so readers of
//! such a folder get a node on a copy, and an access key that allows no writes.
//!
//! The copy has a link to its original. Its node deletes the copy when the last user has left, or
//! when the original can have a node again, so the copy never serves outdated data for long.

use super::background::STOP_WAIT_MAX;
use super::folder::{LocalFolder, PRIVATE, SIGNING_KEYS, STATE, WriteObstacle};
use super::locks::FolderLock;
use super::waiting::{SILENCE_MAX, wait_for};
use api_types::request::NewKeyRequest;
use host::clock::{NodeClock as _, SystemClock};
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use stemedb_client::typed::post;
use stemedb_client::{AccessKey, ClientError, NodeClient};
use tempfile::TempDir;
use terminal::failure::CommandFailure;
use terminal::waiting::tell_of_wait;

/// The state file of a copy that links to its original.
const ORIGINAL: &str = "original";
/// The start of the name of a copy.
const NAME_PREFIX: &str = "stemedb-copy-";

/// Copies a database to a private temporary folder. The user's settings are left out, since they
/// may name places outside the copy.
pub(super) fn make(
    folder: &LocalFolder,
    obstacle: WriteObstacle,
) -> Result<TempDir, CommandFailure> {
    // A node may still be stopping, or be started through another mount of the folder.
    let lock = FolderLock::Node.open(folder).ok();
    wait_for(
        &format!("the last node on {folder} to stop"),
        STOP_WAIT_MAX,
        || {
            Ok(lock
                .iter()
                .all(|lock| lock.try_lock_shared().is_ok())
                .then_some(()))
        },
    )?;
    copy_database(&folder.path).map_err(|error| {
        let what = format!("cannot open {folder}: {obstacle}, and a copy in TMPDIR failed");
        CommandFailure::of(what, &error)
    })
}

/// The folder that `folder` is a temporary copy of. A copy that a user has renamed is theirs.
pub(super) fn original_of(folder: &LocalFolder) -> Option<LocalFolder> {
    let path = fs::read_link(folder.state_file(ORIGINAL)).ok()?;
    let name = folder.path.file_name()?.to_str()?;
    name.starts_with(NAME_PREFIX)
        .then_some(LocalFolder { path })
}

/// Creates an access key that may only read. Its name gives the reason.
pub(super) fn reading_key(
    admin: &NodeClient,
    obstacle: WriteObstacle,
) -> Result<AccessKey, ClientError> {
    let add = |name: String, scopes: &[&str]| {
        let request = NewKeyRequest {
            name,
            scopes: scopes.iter().copied().map(str::to_owned).collect(),
            limits: None,
            expires_at: None,
        };
        post(admin, "/v1/admin/keys", &request)
    };
    // A database that was served without keys enforces none until it has a root key.
    add("temporary copy".to_owned(), &["root"])?;
    let issued = add(obstacle.to_string(), &["read *", "feed", "export", "audit"])?;
    let token = issued.get("token").and_then(|token| token.as_str());
    token.unwrap_or_default().parse()
}

fn copy_database(original: &Path) -> io::Result<TempDir> {
    let copy = tempfile::Builder::new()
        .prefix(NAME_PREFIX)
        .permissions(Permissions::from_mode(PRIVATE))
        .tempdir()?;
    copy_contents(original, copy.path(), &SystemClock::start())?;
    let state = copy.path().join(STATE);
    fs::create_dir(&state)?;
    symlink(original, state.join(ORIGINAL))?;
    Ok(copy)
}

/// Copies files without their modes, so that the copies can be written.
fn copy_contents(from: &Path, to: &Path, clock: &SystemClock) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        if name == STATE || name == SIGNING_KEYS || host::is_system_file(&name) {
            continue;
        }
        if clock.monotonic() > SILENCE_MAX {
            tell_of_wait("a temporary copy of the folder");
        }
        let source = from.join(&name);
        let target = to.join(&name);
        let kind = fs::metadata(&source)?.file_type();
        if kind.is_dir() {
            fs::create_dir(&target)?;
            copy_contents(&source, &target, clock)?;
        } else if kind.is_file() {
            io::copy(&mut File::open(source)?, &mut File::create(target)?)?;
        }
    }
    Ok(())
}
