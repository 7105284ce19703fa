//! Finds the files of an import in a file, folder, zip archive, URL or standard input.
//!
//! Downloaded and unpacked files stay in temporary folders until the import is done.

use super::download::DownloadStream;
use super::input::ImportInput;
use common::failure::CommandFailure;
use common::progress::SharedProgress;
use common::text::{grouped, harmless};
use host::stop::StopRequest;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::TempDir;
use url::Url;

/// Maximum size of a download, and of all unpacked archives together.
const BYTES_MAX: u64 = 4 << 30;
/// Maximum files in a folder or an archive.
const FILES_MAX: usize = 10_000;
/// Maximum nesting depth of folders and archives.
const DEPTH_MAX: usize = 16;
/// File extensions that are imported from a folder or an archive, optionally followed by `.gz`.
const ENDINGS: [&str; 22] = [
    "csv", "tsv", "xlsx", "xlsm", "xlsb", "xls", "ods", "json", "jsonl", "ndjson", "parquet", "md",
    "nt", "nq", "ttl", "trig", "rdf", "owl", "jsonld", "sqlite", "sqlite3", "zip",
];
/// File extensions that are imported only if there are no other data files: beside tables, such
/// files mostly hold metadata or settings.
const LAST_ENDINGS: [&str; 4] = ["xml", "yaml", "yml", "db"];
/// Documentation files that often accompany data, and are skipped.
const PAGES: [&str; 3] = ["readme.md", "license.md", "changelog.md"];
/// The file name that selects standard input.
const STANDARD_INPUT: &str = "-";
/// The magic bytes of a zip archive.
const ZIP: &[u8] = b"PK\x03\x04";

/// A file to import.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ImportFile {
    /// The local path to read, which may be a temporary copy.
    pub(super) path: PathBuf,
    /// The name shown in messages, and from which the default source name is derived.
    pub(super) name: PathBuf,
}

impl ImportFile {
    fn at(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            name: path.to_owned(),
        }
    }
}

/// The files that an import's `FILE` argument resolves to.
#[derive(Debug)]
pub(super) struct ImportFiles {
    pub(super) files: Vec<ImportFile>,
    /// The open standard input, if that is the only input and has not been taken yet.
    pub(super) stream: Option<ImportInput>,
    /// Keeps the temporary folders alive while their files are read.
    _unpacked: Vec<TempDir>,
    /// How many more bytes all archives may unpack to.
    bytes_left: u64,
}

impl ImportFiles {
    /// Resolves `argument` to a list of files, downloading and unpacking as needed.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if there are no data files, or they are too large or unreadable.
    pub(super) fn of(
        argument: &Path,
        stop: &Arc<StopRequest>,
        progress: &SharedProgress,
    ) -> Result<Self, CommandFailure> {
        let mut found = Self {
            files: Vec::new(),
            stream: None,
            _unpacked: Vec::new(),
            bytes_left: BYTES_MAX,
        };
        let text = argument.to_string_lossy();
        let file = if is_address(&text) {
            found.fetch(&text)?
        } else if text == STANDARD_INPUT {
            found.open_standard_input(stop)?
        } else {
            ImportFile::at(argument)
        };
        match found.stream {
            Some(_) => found.files.push(file),
            None => found.add(file, 0)?,
        }
        found.skip_metadata(progress);
        if found.files.is_empty() {
            return Err(CommandFailure::Refused(format!(
                "there is nothing to import in {}: file names must end in one of {}",
                argument.display(),
                [&ENDINGS[..], &LAST_ENDINGS].concat().join(", ")
            )));
        }
        Ok(found)
    }

    fn skip_metadata(&mut self, progress: &SharedProgress) {
        let is_last = |file: &ImportFile| has_ending(&file.name, &LAST_ENDINGS);
        if self.files.iter().all(is_last) {
            return;
        }
        let skipped: Vec<_> = self.files.extract_if(.., |file| is_last(file)).collect();
        if let Some(first) = skipped.first() {
            progress.note(&format!(
                "XML, YAML and .db files beside other data are skipped ({}, such as {}); import \
                 them by name",
                grouped(skipped.len() as u64),
                harmless(&first.name.to_string_lossy())
            ));
        }
    }

    fn add(&mut self, file: ImportFile, depth: usize) -> Result<(), CommandFailure> {
        let unreadable =
            |error| CommandFailure::of(format!("cannot read {}", file.name.display()), &error);
        if depth > DEPTH_MAX {
            return Err(CommandFailure::Refused(format!(
                "{} is nested more than {DEPTH_MAX} folders or archives deep; import it by itself",
                file.name.display()
            )));
        }
        if file.path.is_dir() {
            let entries = fs::read_dir(&file.path).map_err(unreadable)?;
            let names = entries.map(|entry| Ok(entry?.file_name()));
            let mut names = names.collect::<io::Result<Vec<_>>>().map_err(unreadable)?;
            names.sort();
            for name in names {
                let inner = ImportFile {
                    path: file.path.join(&name),
                    name: file.name.join(&name),
                };
                let is_hidden = name.as_encoded_bytes().starts_with(b".");
                if (inner.path.is_dir() && !is_hidden) || is_data(&inner.name) {
                    self.add(inner, depth + 1)?;
                }
            }
            return Ok(());
        }
        let is_archive = file.path.is_file() && is_archive(&file.path).map_err(unreadable)?;
        if is_archive {
            let folder = unpack(&file, &mut self.bytes_left)?;
            let inner = ImportFile {
                path: folder.path().to_owned(),
                name: file.name,
            };
            self._unpacked.push(folder);
            return self.add(inner, depth + 1);
        }
        if self.files.len() == FILES_MAX {
            return Err(too_many());
        }
        self.files.push(file);
        Ok(())
    }

    /// Opens standard input. A zip archive needs seeking, so it is copied to a file first.
    fn open_standard_input(
        &mut self,
        stop: &Arc<StopRequest>,
    ) -> Result<ImportFile, CommandFailure> {
        let unreadable = |error| CommandFailure::of("cannot read the input", &error);
        let mut file = ImportFile::at(Path::new(STANDARD_INPUT));
        let mut input = ImportInput::standard(stop)?;
        if !input.begins_with(ZIP).map_err(unreadable)? {
            self.stream = Some(input);
            return Ok(file);
        }
        let kept = self.keep(input.into_bytes()).map_err(unreadable)?;
        file.path = kept.ok_or_else(|| too_large("the input"))?;
        Ok(file)
    }

    /// Copies a stream to a temporary file; `None` if it exceeds [`BYTES_MAX`].
    fn keep(&mut self, stream: impl Read) -> io::Result<Option<PathBuf>> {
        let folder = TempDir::new()?;
        let path = folder.path().join("kept");
        let written = io::copy(&mut stream.take(BYTES_MAX + 1), &mut File::create(&path)?)?;
        self._unpacked.push(folder);
        Ok((written <= BYTES_MAX).then_some(path))
    }

    /// Downloads a URL to a temporary file.
    fn fetch(&mut self, address: &str) -> Result<ImportFile, CommandFailure> {
        let body = DownloadStream::open(address)?;
        let failed = |error| CommandFailure::of(format!("cannot fetch {address}"), &error);
        let kept = self.keep(body).map_err(failed)?;
        let path = address.split(['?', '#']).next().unwrap_or_default();
        Ok(ImportFile {
            path: kept.ok_or_else(|| too_large(address))?,
            name: PathBuf::from(path),
        })
    }
}

/// Returns `name`, or `None` if it is `-` (standard input).
pub(super) fn named(name: &Path) -> Option<&Path> {
    (name != Path::new(STANDARD_INPUT)).then_some(name)
}

/// The URL of a file, without credentials: the base of its relative IRIs.
pub(super) fn url_of(name: &Path) -> Option<String> {
    let text = named(name)?.to_string_lossy();
    let mut url = match is_address(&text) {
        true => Url::parse(&text).ok()?,
        false => {
            let path = fs::canonicalize(name).or_else(|_| std::path::absolute(name));
            Url::from_file_path(path.ok()?).ok()?
        }
    };
    url.set_username("")
        .and_then(|()| url.set_password(None))
        .ok();
    // These characters may occur in a URL's path, but not in an IRI's.
    let path = ['[', ']', '|', '^']
        .iter()
        .fold(url.path().to_owned(), |path, letter| {
            path.replace(*letter, &format!("%{:02X}", u32::from(*letter)))
        });
    url.set_path(&path);
    Some(url.into())
}

/// Whether `text` is an HTTP or HTTPS URL.
pub fn is_address(text: &str) -> bool {
    text.starts_with("http://") || text.starts_with("https://")
}

fn too_many() -> CommandFailure {
    let most = grouped(FILES_MAX as u64);
    CommandFailure::Refused(format!(
        "there are more than {most} files; import them in parts"
    ))
}

fn too_large(name: &str) -> CommandFailure {
    let most = BYTES_MAX >> 30;
    CommandFailure::Refused(format!(
        "{name} has more than {most} GiB; import it in parts"
    ))
}

/// Whether the file has a data extension and is not hidden.
fn is_data(name: &Path) -> bool {
    has_ending(name, &ENDINGS) || has_ending(name, &LAST_ENDINGS)
}

fn has_ending(name: &Path, endings: &[&str]) -> bool {
    let name = name.file_name().unwrap_or_default().to_string_lossy();
    let name = name.to_lowercase();
    let name = name.strip_suffix(".gz").unwrap_or(&name);
    let ending = name.rsplit_once('.').map(|(_, ending)| ending);
    let is_aside = name.starts_with(['.', '~']) || PAGES.contains(&name);
    !is_aside && ending.is_some_and(|ending| endings.contains(&ending))
}

/// Whether the file is a zip archive other than a spreadsheet (XLSX and ODS are zip files too).
fn is_archive(path: &Path) -> io::Result<bool> {
    let mut begin = [0; ZIP.len()];
    if File::open(path)?.read(&mut begin)? < ZIP.len() || begin != ZIP {
        return Ok(false);
    }
    let Ok(archive) = zip::ZipArchive::new(File::open(path)?) else {
        return Ok(false); // reading it later reports the error
    };
    let has = |name| archive.index_for_name(name).is_some();
    let is_workbook = has("[Content_Types].xml") || has("mimetype");
    Ok(!is_workbook)
}

/// Extracts an archive's data files to a temporary folder, and subtracts their size from `left`.
fn unpack(file: &ImportFile, left: &mut u64) -> Result<TempDir, CommandFailure> {
    let name = file.name.display();
    let failed =
        |error: &dyn std::error::Error| CommandFailure::of(format!("cannot unpack {name}"), &error);
    let packed = File::open(&file.path).map_err(|error| failed(&error))?;
    let mut archive = zip::ZipArchive::new(packed).map_err(|error| failed(&error))?;
    let folder = TempDir::new().map_err(|error| failed(&error))?;
    if archive.len() > FILES_MAX {
        return Err(too_many());
    }
    for number in 0..archive.len() {
        let mut packed = archive.by_index(number).map_err(|error| failed(&error))?;
        // Skip paths that would escape the folder.
        let Some(inside) = packed.enclosed_name().filter(|name| is_data(name)) else {
            continue;
        };
        if packed.size() > *left {
            return Err(too_large(&name.to_string()));
        }
        let path = folder.path().join(inside);
        let parent = path.parent().unwrap_or(folder.path());
        let written = fs::create_dir_all(parent)
            .and_then(|()| File::create(&path))
            .and_then(|mut file| io::copy(&mut packed.by_ref().take(*left + 1), &mut file));
        let written = written.map_err(|error| failed(&error))?;
        *left = left
            .checked_sub(written)
            .ok_or_else(|| too_large(&name.to_string()))?;
    }
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use super::*;
    use common::progress::NoProgress;
    use std::io::Write as _;

    fn names(argument: &Path) -> Vec<String> {
        let found =
            ImportFiles::of(argument, &Arc::default(), &(Arc::new(NoProgress) as _)).unwrap();
        let name = |file: &ImportFile| {
            let inside = file.name.strip_prefix(argument.parent().unwrap()).unwrap();
            inside.display().to_string()
        };
        found.files.iter().map(name).collect()
    }

    #[test]
    fn a_folder_and_an_archive_stand_for_the_data_in_them() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("data");
        fs::create_dir_all(root.join("deep")).unwrap();
        for name in [
            "b.csv",
            "a.json.gz",
            "readme.txt",
            "metadata.xml",
            ".hidden.csv",
            "deep/c.ttl",
        ] {
            fs::write(root.join(name), "x").unwrap();
        }
        let mut archive = zip::ZipWriter::new(File::create(root.join("z.zip")).unwrap());
        for name in ["in/d.csv", "in/notes.docx", "../e.csv"] {
            archive
                .start_file(name, zip::write::SimpleFileOptions::default())
                .unwrap();
            archive.write_all(b"a,b\n1,2\n").unwrap();
        }
        archive.finish().unwrap();
        let expected = [
            "data/a.json.gz",
            "data/b.csv",
            "data/deep/c.ttl",
            "data/z.zip/in/d.csv",
        ];
        assert_eq!(names(&root), expected);
        assert_eq!(names(&root.join("z.zip")), ["z.zip/in/d.csv"]);
        assert_eq!(
            names(&root.join("readme.txt")),
            ["readme.txt"],
            "it was named"
        );
        let archive = ImportFile {
            path: root.join("z.zip"),
            name: "z.zip".into(),
        };
        let large = unpack(&archive, &mut 7).unwrap_err().to_string();
        assert!(large.contains("z.zip has more than"), "{large}");
        fs::create_dir_all(root.join("a/".repeat(DEPTH_MAX + 1))).unwrap();
        let deep = ImportFiles::of(&root, &Arc::default(), &(Arc::new(NoProgress) as _))
            .unwrap_err()
            .to_string();
        assert!(deep.contains("folders or archives deep"), "{deep}");
        fs::remove_dir_all(&root).unwrap();
        fs::create_dir(&root).unwrap();
        assert!(
            ImportFiles::of(&root, &Arc::default(), &(Arc::new(NoProgress) as _))
                .unwrap_err()
                .to_string()
                .contains("nothing to import")
        );
        fs::write(root.join("towns.xml"), "x").unwrap();
        assert_eq!(names(&root), ["data/towns.xml"]);
    }
}
