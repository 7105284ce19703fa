//! `stemedb show manual`: writes a manual page for every command into a folder.

use clap::Command;
use clap_mangen::Man;
use std::path::{Path, PathBuf};
use std::{fs, io};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// Writes the pages, and prints their paths. The folder is created if it is missing.
///
/// # Errors
///
/// Fails if the folder, a page or the output cannot be written.
pub(crate) fn manual(
    folder: &Path,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let pages = write_all(folder).map_err(|error| {
        CommandFailure::of(format!("cannot write to {}", folder.display()), &error)
    })?;
    let mut paths = pages.iter().map(|page| page.display().to_string());
    if console.is_json {
        return Ok(console.json(&serde_json::json!({ "pages": paths.collect::<Vec<_>>() }))?);
    }
    Ok(paths.try_for_each(|path| console.line(path))?)
}

fn write_all(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut root = crate::help::command().disable_help_subcommand(true);
    // This gives each command its full name and the global options.
    root.build();
    let mut pages = Vec::new();
    fs::create_dir_all(folder)?;
    write_tree(&root, folder, &mut pages)?;
    Ok(pages)
}

/// Writes the manual pages of a command and its subcommands, except for hidden former names.
fn write_tree(command: &Command, folder: &Path, pages: &mut Vec<PathBuf>) -> io::Result<()> {
    let page = Man::new(command.clone())
        .source(concat!("stemedb ", env!("CARGO_PKG_VERSION")))
        .manual("StemeDB Manual")
        // An empty date would shift the fields after it, and a real one would differ by build.
        .date(env!("CARGO_PKG_VERSION"));
    pages.push(page.generate_to(folder)?);
    command
        .get_subcommands()
        .filter(|below| !below.is_hide_set())
        .try_for_each(|below| write_tree(below, folder, pages))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_listed_command_has_a_page_with_its_flags_and_examples() {
        let parent = tempfile::tempdir().unwrap();
        let folder = parent.path().join("man/man1");
        let pages = write_all(&folder).unwrap();
        assert_eq!(pages.len(), fs::read_dir(&folder).unwrap().count());
        for name in ["stemedb.1", "stemedb-record-add-vote.1"] {
            assert!(pages.contains(&folder.join(name)), "{name}");
        }
        for name in ["stemedb-keygen.1", "stemedb-help.1", "stemedb-show-help.1"] {
            assert!(!folder.join(name).exists(), "{name}");
        }
        let query = fs::read_to_string(folder.join("stemedb-query.1")).unwrap();
        for part in [r"\-\-lens", "STEMEDB_URL", "Examples:"] {
            assert!(query.contains(part), "{part}");
        }
        assert!(!query.contains('\x1b'));
    }

    #[test]
    fn a_file_in_place_of_the_folder_is_an_error() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert!(write_all(file.path()).is_err());
    }
}
