//! Locates the folder in which an engine keeps the index, lists its contents, and sets it aside.
//!
//! Nothing here opens an engine. The index of a store is in `index-N` below the folder it was
//! given; a rebuild takes the next N, so that an engine which still holds the old files open is
//! never in the way. The newest abandoned folder is kept as `set-aside-N`, so that operators can
//! examine it, until the next erasure or until its space is needed.

use crate::space::LAST_BYTES;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// Name prefix of an active index folder.
const INDEX: &str = "index-";
/// Name prefix of an abandoned index folder.
const SET_ASIDE: &str = "set-aside-";
/// Name of the temporary file that probes for free disk space.
const ROOM: &str = "room";
/// Filler for the probe file. It is non-zero, because some file systems do not store zeros.
const ROOM_CHUNK: [u8; 4 << 10] = [0xA5; 4 << 10];

/// The folder of index number `number` below `dir`.
pub fn folder(dir: &Path, number: u32) -> PathBuf {
    dir.join(format!("{INDEX}{number}"))
}

/// Whether `dir` contains an index folder, active or set aside.
pub fn is_used(dir: &Path) -> bool {
    [INDEX, SET_ASIDE]
        .into_iter()
        .any(|name| numbers(dir, name).is_ok_and(|numbers| !numbers.is_empty()))
}

/// Renames every index folder in `dir` to `set-aside-N`, and removes all but the newest. Returns
/// the number for the next index, which is higher than that of any folder in `dir`.
///
/// # Errors
///
/// Fails on an I/O error. Calling it again resumes the work.
pub fn set_aside_all(dir: &Path) -> io::Result<u32> {
    std::fs::create_dir_all(dir)?;
    let used = numbers(dir, INDEX)?;
    let mut aside = numbers(dir, SET_ASIDE)?;
    let last = used.iter().chain(&aside).copied().max().unwrap_or(0);
    for number in used {
        let target = dir.join(format!("{SET_ASIDE}{number}"));
        remove_if_there(&target)?;
        std::fs::rename(folder(dir, number), target)?;
        aside.push(number);
    }
    aside.sort_unstable();
    aside.pop();
    for number in aside {
        remove_if_there(&dir.join(format!("{SET_ASIDE}{number}")))?;
    }
    Ok(last + 1)
}

/// Creates an empty folder in `dir` for the successor of index `current`, and returns its number.
/// Removes unused folders left by earlier calls.
///
/// # Errors
///
/// Fails on an I/O error.
pub fn make_next(dir: &Path, current: u32) -> io::Result<u32> {
    let used = numbers(dir, INDEX)?;
    for unfinished in used.iter().filter(|number| **number > current) {
        remove_if_there(&folder(dir, *unfinished))?;
    }
    let aside = numbers(dir, SET_ASIDE)?;
    let next = used.into_iter().chain(aside).fold(current, u32::max) + 1;
    std::fs::create_dir(folder(dir, next))?;
    Ok(next)
}

/// Durably removes every index folder in `dir` numbered below `current`, including those set aside.
///
/// # Errors
///
/// Fails on an I/O error.
pub fn remove_before(dir: &Path, current: u32) -> io::Result<()> {
    for name in [INDEX, SET_ASIDE] {
        for number in numbers(dir, name)?.into_iter().filter(|it| *it < current) {
            remove_if_there(&dir.join(format!("{name}{number}")))?;
        }
    }
    std::fs::File::open(dir)?.sync_all()
}

/// Removes the index folders in `dir` that were set aside. Returns whether there were any.
///
/// # Errors
///
/// Fails on an I/O error.
pub fn remove_set_aside(dir: &Path) -> io::Result<bool> {
    let aside = numbers(dir, SET_ASIDE)?;
    for number in &aside {
        let folder = dir.join(format!("{SET_ASIDE}{number}"));
        let mut paths = Vec::new();
        collect(&folder, &folder, &mut paths)?;
        // An abandoned engine keeps its files open, so removing them would free nothing.
        for path in paths {
            std::fs::File::create(folder.join(path))?;
        }
        remove_if_there(&folder)?;
    }
    Ok(!aside.is_empty())
}

/// Removes the probe file that a process leaves in `dir` if it is killed during `has_room`.
pub fn remove_leftovers(dir: &Path) {
    // The file rarely exists. If it cannot be removed, the next probe overwrites it.
    std::fs::remove_file(dir.join(ROOM)).ok();
}

/// Checks for 16 MiB of free space in `dir` by writing, syncing and removing a probe file.
pub fn has_room(dir: &Path) -> bool {
    let path = dir.join(ROOM);
    let filled = std::fs::File::create(&path).and_then(|mut file| {
        (0..LAST_BYTES)
            .step_by(ROOM_CHUNK.len())
            .try_for_each(|_| file.write_all(&ROOM_CHUNK))?;
        file.sync_all()
    });
    filled.and(std::fs::remove_file(&path)).is_ok()
}

fn numbers(dir: &Path, name: &str) -> io::Result<Vec<u32>> {
    let mut numbers = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let file_name = entry?.file_name();
        numbers.extend(
            file_name
                .to_str()
                .and_then(|text| text.strip_prefix(name)?.parse::<u32>().ok()),
        );
    }
    Ok(numbers)
}

fn remove_if_there(dir: &Path) -> io::Result<()> {
    match std::fs::remove_dir_all(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

/// Lists the files in `folder`, sorted by name, one per line: BLAKE3 of the content, size in bytes
/// and relative path. Equal listings mean equal contents. Reads every file once.
///
/// # Errors
///
/// Returns [`io::ErrorKind::NotFound`] if the folder does not exist, or any other I/O error.
pub fn contents(folder: &Path) -> io::Result<String> {
    let mut paths = Vec::new();
    collect(folder, folder, &mut paths)?;
    paths.sort_unstable();
    let mut text = String::new();
    for path in paths {
        let mut hasher = blake3::Hasher::new();
        let size = io::copy(&mut std::fs::File::open(folder.join(&path))?, &mut hasher)?;
        let written = writeln!(text, "{} {size} {path}", hasher.finalize().to_hex());
        written.map_err(io::Error::other)?;
    }
    Ok(text)
}

fn collect(root: &Path, dir: &Path, paths: &mut Vec<String>) -> io::Result<()> {
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(root, &path, paths)?;
        } else {
            let below = path.strip_prefix(root).unwrap_or(&path);
            paths.push(below.to_string_lossy().into_owned());
        }
    }
    Ok(())
}

#[test]
fn only_one_folder_is_kept_aside_and_its_number_is_not_reused() {
    let dir = tempfile::tempdir().unwrap();
    let names = || {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(dir.path()).unwrap() {
            names.push(entry.unwrap().file_name().into_string().unwrap());
        }
        names.sort();
        names
    };
    assert_eq!(set_aside_all(dir.path()).unwrap(), 1);
    for number in 1..4 {
        std::fs::create_dir(folder(dir.path(), number)).unwrap();
        assert_eq!(set_aside_all(dir.path()).unwrap(), number + 1);
        assert_eq!(names(), [format!("set-aside-{number}")]);
    }
}

#[test]
fn removing_what_was_set_aside_frees_even_the_files_that_are_still_open() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder(dir.path(), 1)).unwrap();
    let mut open = std::fs::File::create(folder(dir.path(), 1).join("db")).unwrap();
    open.write_all(b"entries").unwrap();
    assert!(!remove_set_aside(dir.path()).unwrap());
    set_aside_all(dir.path()).unwrap();
    assert!(remove_set_aside(dir.path()).unwrap() && !is_used(dir.path()));
    assert_eq!(open.metadata().unwrap().len(), 0);
}

#[test]
fn the_contents_tell_any_two_folders_apart() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("sub")).unwrap();
    std::fs::write(dir.path().join("sub/a"), b"one").unwrap();
    std::fs::write(dir.path().join("b"), b"two").unwrap();
    let before = contents(dir.path()).unwrap();
    assert_eq!(before, contents(dir.path()).unwrap());
    assert!(
        before
            .lines()
            .map(|line| line.rsplit(' ').next().unwrap())
            .eq(["b", "sub/a"])
    );
    for (path, content) in [("b", "twO"), ("c", ""), ("b", "")] {
        std::fs::write(dir.path().join(path), content).unwrap();
        assert_ne!(before, contents(dir.path()).unwrap());
    }
}
