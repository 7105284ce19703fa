//! Brings the plan on disk in line with the files that the command line names.

use super::MergeCommand;
use super::agreement::{cell_formats, new_periods, set_value_types, text_types};
use super::drafting::{DraftedFile, PlanDraft, survey_files};
use super::plan::{
    MergePlan, PlanAddition, PlanEntry, TablePlace, head, short_digest, with_entries,
};
use host::text_input;
use importer::is_address;
use intake::is_same_name;
use model::editions::ContentDigest;
use std::io::{self, Write as _};
use std::path::{Component, Path, PathBuf, absolute};
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;
use terminal::file::OutputFile;
use terminal::text::harmless;

/// A merge plan with its path and text.
pub(super) struct PlanFile {
    pub(super) path: PathBuf,
    pub(super) text: String,
    pub(super) plan: MergePlan,
    /// One line for each guess that this merge made about how to read its files, for the user to
    /// check.
    pub(super) guesses: Vec<String>,
}

impl PlanFile {
    /// Loads or creates the plan. New files are added, and a new edition of a file replaces that
    /// file's path.
    pub(super) fn update(
        command: &MergeCommand,
        console: &CommandConsole<'_>,
    ) -> Result<Self, CommandFailure> {
        let path = command.plan_path();
        let name = path.display();
        let stored = match text_input::read(&path) {
            Ok(text) => Some(text),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(CommandFailure::of(format!("cannot read {name}"), &error)),
        };
        let out = relative(command.out_or_default(), &path)?;
        let prefix = command
            .prefix
            .clone()
            .unwrap_or_else(|| format!("{}://", stem(&path)));
        let text = stored.clone().unwrap_or_else(|| head(&out, &prefix, &[]));
        let mut file = Self {
            plan: parsed(&text, &path)?,
            path,
            text,
            guesses: Vec::new(),
        };
        let named = command.tables().map(|it| place_of(it, &file.path));
        let new = file.take_editions(
            named.collect::<Result<_, _>>()?,
            command.named_plan().is_none(),
        )?;
        if command.prefix.is_some() && prefix != file.plan.settings.prefix
            || new.is_empty() && !file.is_keyed_by(&command.on)
            || file.ignores_key(&command.on)
        {
            return Err(file.mistake(
                "defines subjects that conflict with --prefix or --on: edit or delete the plan",
            ));
        }
        file.must_spare_inputs(&file.out(command), &new)?;
        if stored.is_none()
            && command.out.is_none()
            && !new.is_empty()
            && file.out(command).exists()
        {
            return Err(CommandFailure::Usage(format!(
                "{out} exists and was not created by a merge: name the file to write with --out"
            )));
        }
        let mut surveyed = survey_files(&file, console)?;
        if file.add(new_periods(&surveyed))? {
            surveyed = survey_files(&file, console)?;
        }
        let has_new_column =
            |file: &DraftedFile| file.columns.iter().any(|it| file.is_new_column(it));
        if !new.is_empty() || surveyed.iter().any(has_new_column) {
            let draft = PlanDraft::of(&file, new, &command.on, console)?;
            if stored.is_none() {
                file.text = head(&out, &prefix, &draft.columns);
            }
            file.text.extend(
                draft
                    .files
                    .iter()
                    .map(|DraftedFile { file, .. }| file.block()),
            );
            file.guesses
                .extend(draft.guesses(&file.plan.settings.prefix));
            file.plan = parsed(&file.text, &file.path)?;
            file.set(draft.into_entries())?;
            surveyed = survey_files(&file, console)?;
        }
        if file.plan.files.is_empty() {
            return Err(file.mistake("is missing or lists no file: name the tables to merge"));
        }
        file.guesses
            .extend(surveyed.iter().filter_map(DraftedFile::left_out));
        file.make_values_agree(surveyed, console)?;
        if stored.as_ref() != Some(&file.text) {
            if stored.is_some_and(|it| it.contains("\r\n")) {
                file.text = file.text.replace("\r\n", "\n").replace('\n', "\r\n");
            }
            replace_file(&file.path, file.text.as_bytes())?;
        }
        Ok(file)
    }

    /// Resolves a path in the plan against the plan's folder. URLs are returned unchanged.
    pub(super) fn resolve(&self, path: &str) -> PathBuf {
        match self.path.parent().filter(|_| !is_address(path)) {
            Some(folder) => folder.join(path),
            None => path.into(),
        }
    }

    /// A digest of the plan's choices and the bytes of its files, wherever these are; `None` if one
    /// is a folder or a URL.
    pub(super) fn fingerprint(&self) -> Option<ContentDigest> {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.plan.digest().as_bytes());
        for planned in &self.plan.files {
            let file = std::fs::File::open(self.resolve(&planned.place.path)).ok()?;
            let contents = blake3::Hasher::new().update_reader(file).ok()?.finalize();
            hasher.update(contents.as_bytes());
        }
        Some(short_digest(&hasher.finalize()))
    }

    /// The path of the merged table: `--out`, or else the plan's `out`.
    pub(super) fn out(&self, command: &MergeCommand) -> PathBuf {
        command
            .out
            .clone()
            .unwrap_or_else(|| self.resolve(&self.plan.settings.out))
    }

    fn make_values_agree(
        &mut self,
        mut files: Vec<DraftedFile>,
        console: &CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if self.add(cell_formats(&files))? {
            files = survey_files(self, console)?;
        }
        self.add(text_types(&files))?;
        self.guesses.extend(set_value_types(&files, &mut self.plan));
        Ok(())
    }

    /// Applies `additions` to the plan and records their guesses. Returns whether there were any.
    fn add(&mut self, additions: Vec<PlanAddition>) -> Result<bool, CommandFailure> {
        let has_any = !additions.is_empty();
        self.guesses
            .extend(additions.iter().map(|it| it.guess.clone()));
        self.set(additions.into_iter().flat_map(|it| it.entries).collect())?;
        Ok(has_any)
    }

    fn set(&mut self, entries: Vec<PlanEntry>) -> Result<(), CommandFailure> {
        if !entries.is_empty() {
            let plan = self.text.parse::<toml_edit::DocumentMut>();
            let plan = plan.map_err(|it| CommandFailure::of(self.path.display(), &it))?;
            self.text = with_entries(plan, entries).ok_or_else(|| {
                self.mistake("has a list where a table of columns or rules belongs")
            })?;
            self.plan = parsed(&self.text, &self.path)?;
        }
        Ok(())
    }

    /// Points the plan at those `named` tables that are new editions of planned files. Returns the
    /// tables that are new sources.
    fn take_editions(
        &mut self,
        named: Vec<TablePlace>,
        are_all_named: bool,
    ) -> Result<Vec<TablePlace>, CommandFailure> {
        let is_named = |planned: &TablePlace, named: &TablePlace| {
            planned.path == named.path && (named.sheet.is_none() || planned.sheet == named.sheet)
        };
        let mut new = Vec::new();
        for place in &named {
            let mut known = self.plan.files.iter().map(|it| &it.place).chain(&new);
            if !known.any(|it| is_named(it, place)) {
                new.push(place.clone());
            }
        }
        let planned = self.plan.files.iter().map(|it| &it.place);
        let mut unnamed = Vec::from_iter(planned.zip(0..));
        unnamed.retain(|(place, _)| !named.iter().any(|it| is_named(place, it)));
        if !are_all_named || named.is_empty() {
            // Do not guess: an edition taken for a new source would vote twice, and `part-2` taken
            // for an edition would retract `part-1`.
            for (place, _) in unnamed {
                if let Some(alike) = new.iter().find(|it| may_be_edition(it, place)) {
                    return Err(self.mistake(&format!(
                        "has {}: if {} is its new edition, change the `path` in the plan; if it \
                         is another source, name both files",
                        place.path, alike.path
                    )));
                }
            }
            return Ok(new);
        }
        let (mut taken, mut paths) = (Vec::new(), Vec::new());
        for (place, file) in unnamed.into_iter().rev() {
            let edition = new.iter().rposition(|it| may_be_edition(it, place));
            let Some(edition) = edition.map(|at| new.remove(at)) else {
                return Err(self.mistake(&format!(
                    "also has {}: name that file too, or change its [[file]] in the plan; \
                     another --out begins another merge",
                    place.path
                )));
            };
            taken.push(format!(
                "{} is the new edition of {}.",
                edition.path, place.path
            ));
            paths.push(PlanEntry {
                file,
                keys: vec!["path".to_owned()],
                value: Some(edition.path.into()),
            });
        }
        taken.iter().rev().for_each(|line| tell(harmless(line)));
        self.set(paths)?;
        Ok(new)
    }

    fn is_keyed_by(&self, names: &[String]) -> bool {
        let subjects = self.plan.files.iter().map(|it| &it.mapping.subject);
        let shared = subjects.filter(|it| it.prefix() == self.plan.settings.prefix);
        let mut keys = shared.flat_map(intake::Template::columns);
        names.is_empty() || keys.any(|key| names.iter().any(|it| is_same_name(it, key)))
    }

    /// Whether the merge plan conflicts with `--on`: a file has one of the key columns in `names`,
    /// but does not build its subjects from a shared key.
    fn ignores_key(&self, names: &[String]) -> bool {
        let mappings = self.plan.files.iter().map(|it| &it.mapping);
        let own = mappings.filter(|it| it.subject.prefix() != self.plan.settings.prefix);
        let mut columns = own.flat_map(intake::Mapping::named_columns);
        columns.any(|column| names.iter().any(|it| is_same_name(it, column)))
    }

    /// Fails if the output would overwrite an input, as when `merge *.csv` is run a second time.
    fn must_spare_inputs(&self, out: &Path, new: &[TablePlace]) -> Result<(), CommandFailure> {
        let places = self.plan.files.iter().map(|it| &it.place).chain(new);
        let mut inputs = places.filter_map(|it| self.resolve(&it.path).canonicalize().ok());
        if out
            .canonicalize()
            .is_ok_and(|out| inputs.any(|it| out.starts_with(it)))
        {
            return Err(CommandFailure::Usage(format!(
                "{} is among the tables to merge, and would be overwritten: leave it out, or name \
                 another --out",
                out.display()
            )));
        }
        Ok(())
    }

    fn mistake(&self, what: &str) -> CommandFailure {
        CommandFailure::Usage(harmless(&format!("{} {what}", self.path.display())))
    }
}

/// A file's name without extensions, as a lower-case slug for use in subjects.
pub(super) fn stem(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let stem = name.split('.').next().unwrap_or_default().to_lowercase();
    let stem = text_input::composed(&stem);
    let words = stem
        .split(|it: char| !it.is_alphanumeric())
        .filter(|it| !it.is_empty());
    Some(Vec::from_iter(words).join("-"))
        .filter(|it| !it.is_empty())
        .unwrap_or("table".to_owned())
}

/// Replaces a file atomically, creating its folder if necessary.
pub(super) fn replace_file(path: &Path, bytes: &[u8]) -> Result<(), CommandFailure> {
    let written = path
        .parent()
        .map_or(Ok(()), std::fs::create_dir_all)
        .and_then(|()| {
            let mut file = OutputFile::create(path, 0o644)?;
            file.write_all(bytes)?;
            file.finish()
        });
    written.map_err(|error| CommandFailure::of(format!("cannot write {}", path.display()), &error))
}

fn parsed(text: &str, path: &Path) -> Result<MergePlan, CommandFailure> {
    MergePlan::parse(text)
        .map_err(|why| CommandFailure::Usage(format!("{}: {why}", path.display())))
}

/// Parses a table argument, which may name a sheet, as in `book.xlsx#Towns`.
fn place_of(argument: &str, plan: &Path) -> Result<TablePlace, CommandFailure> {
    let parts = argument
        .rsplit_once('#')
        .filter(|_| !Path::new(argument).exists());
    let (path, sheet) = parts.map_or((argument, None), |(path, sheet)| (path, Some(sheet)));
    Ok(TablePlace {
        path: if is_address(path) {
            path.to_owned()
        } else {
            relative(path.as_ref(), plan)?
        },
        sheet: sheet.map(str::to_owned),
        ..TablePlace::default()
    })
}

/// The path of `file` relative to the plan's folder.
fn relative(file: &Path, plan: &Path) -> Result<String, CommandFailure> {
    let folder = |file: &Path| {
        let whole = absolute(file).map_err(|it| CommandFailure::of(file.display(), &it))?;
        let folder = whole.parent().unwrap_or(&whole);
        Ok::<_, CommandFailure>(
            folder
                .canonicalize()
                .unwrap_or_else(|_missing| folder.to_owned()),
        )
    };
    let (to, from) = (folder(file)?, folder(plan)?);
    let shared = to
        .components()
        .zip(from.components())
        .take_while(|(a, b)| a == b)
        .count();
    let up = from.components().skip(shared).map(|_| Component::ParentDir);
    let mut way = PathBuf::from_iter(up.chain(to.components().skip(shared)));
    way.extend(absolute(file).ok().as_deref().and_then(Path::file_name));
    Ok(way.to_string_lossy().into_owned())
}

/// Whether `named` may be a new edition of `planned`: a different file whose name differs only in
/// digits and punctuation.
fn may_be_edition(named: &TablePlace, planned: &TablePlace) -> bool {
    named.path != planned.path
        && undated(&named.path) == undated(&planned.path)
        && (named.sheet.is_none() || named.sheet == planned.sheet)
}

/// Keeps only the letters of a file's name, so that dated editions compare equal.
fn undated(path: &str) -> String {
    let name = path.rsplit('/').next().unwrap_or(path);
    name.chars().filter(|it| it.is_alphabetic()).collect()
}
