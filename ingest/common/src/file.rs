//! Atomic output files: written under a temporary name, and renamed once complete.
//!
//! Only a regular file is ever replaced, and the new one keeps the owner of the old. A device or a
//! pipe is written to, and a link keeps its target.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

/// An output file that appears under its final name only after `finish`.
#[derive(Debug)]
pub struct OutputFile {
    file: File,
    /// The temporary and final paths; `None` for a device or a pipe.
    names: Option<(PathBuf, PathBuf)>,
}

impl OutputFile {
    /// Opens an output for `path`. A new file gets the permissions `mode`, subject to the umask.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be created or opened.
    pub fn create(path: &Path, mode: u32) -> io::Result<Self> {
        let replaced = match fs::metadata(path) {
            Ok(it) if it.is_file() => Some(it),
            Ok(_) => {
                return Ok(Self {
                    file: OpenOptions::new().write(true).open(path)?,
                    names: None,
                });
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        let path = led_to(path);
        let mut half = path.clone().into_os_string();
        half.push(".part");
        let half = PathBuf::from(half);
        let mode = replaced.as_ref().map_or(mode, |it| it.mode() & 0o777);
        // What has this name may be a link, which must not be followed.
        fs::remove_file(&half).ok();
        let file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(mode)
            .open(&half)?;
        if let Some(replaced) = replaced {
            // Only root may change the owner. Other users normally owned the old file anyway.
            fchown(&file, Some(replaced.uid()), Some(replaced.gid())).ok();
            file.set_permissions(fs::Permissions::from_mode(mode))?;
        }
        Ok(Self {
            file,
            names: Some((half, path)),
        })
    }

    /// Syncs the file and renames it to its final name, durably.
    ///
    /// # Errors
    ///
    /// Fails if the sync or the rename fails.
    pub fn finish(mut self) -> io::Result<()> {
        let Some((half, path)) = self.names.take() else {
            return Ok(());
        };
        self.file.sync_all()?;
        fs::rename(&half, &path)?;
        let folder = path
            .parent()
            .filter(|folder| !folder.as_os_str().is_empty())
            .unwrap_or(Path::new("."));
        File::open(folder)?.sync_all()
    }
}

/// Removes an unfinished file, which is of no use.
impl Drop for OutputFile {
    fn drop(&mut self) {
        if let Some((half, _)) = &self.names {
            fs::remove_file(half).ok();
        }
    }
}

impl Write for OutputFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Follows symbolic links to the final path, which need not exist. The caller must have ruled out
/// link cycles.
fn led_to(path: &Path) -> PathBuf {
    let mut path = path.to_owned();
    while let Ok(target) = fs::read_link(&path) {
        path = path
            .parent()
            .map_or_else(|| target.clone(), |folder| folder.join(&target));
    }
    path
}

#[test]
fn a_file_is_replaced_and_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    let write = |path: &Path| {
        let mut file = OutputFile::create(path, 0o644).unwrap();
        file.write_all(b"new").unwrap();
        file.finish().unwrap();
    };
    fs::create_dir(at("other")).unwrap();
    for (link, target) in [
        ("link", "other/link"),
        ("other/link", "real"),
        ("early", "other/to come"),
    ] {
        std::os::unix::fs::symlink(target, at(link)).unwrap();
    }
    fs::write(at("other/real"), "old").unwrap();
    fs::set_permissions(at("other/real"), fs::Permissions::from_mode(0o600)).unwrap();
    write(&at("link"));
    write(&at("early"));
    for (link, target) in [("link", "other/real"), ("early", "other/to come")] {
        assert!(
            fs::symlink_metadata(at(link)).unwrap().is_symlink(),
            "{link}"
        );
        assert_eq!(fs::read(at(target)).unwrap(), b"new", "{link}");
    }
    assert_eq!(
        fs::metadata(at("other/real")).unwrap().mode() & 0o777,
        0o600
    );
    fs::write(at("other/spared"), "old").unwrap();
    std::os::unix::fs::symlink("other/spared", at("planted.part")).unwrap();
    write(&at("planted"));
    assert_eq!(fs::read(at("other/spared")).unwrap(), b"old");
    drop(OutputFile::create(&at("given up"), 0o644).unwrap());
    assert!(!at("given up.part").exists());
    write(Path::new("/dev/null"));
    assert!(!fs::metadata("/dev/null").unwrap().is_file());
    assert!(OutputFile::create(&at("other"), 0o644).is_err());
}
