//! Brings the plan on disk in line with the files that the command line names.

use super::agreement::{
    cell_formats, new_periods, set_formats, set_range_ends, set_value_types, text_types,
};
use super::drafting::{DraftedFile, PlanDraft, survey_files};
use super::rivals::SeparateColumn;
use super::{
    MergePlan, PlanAddition, PlanEntry, PlannedFile, TablePlace, head, short_digest, with_entries,
};
use crate::consent::PlanConsent;
use crate::profile::SourceTally;
use crate::publish::was_run_unasked;
use crate::rows::source::SourceRows;
use crate::rows::{KnownRows, MatchedRows};
use crate::{SCORE_STACKING, SCORE_SURE};
use common::failure::CommandFailure;
use common::file::OutputFile;
use common::progress::SharedProgress;
use common::text::harmless;
use host::text_input;
use importer::cell_summary::cut_day;
use importer::units::UnitConverter;
use importer::{SourceTables, is_address};
use intake::is_same_name;
use matching::CandidateCache;
use model::editions::ContentDigest;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write as _};
use std::path::{Component, Path, PathBuf, absolute};
use stemedb_client::NodeClient;

/// What the user asks of a merge.
#[derive(Clone, Debug, Default)]
pub struct MergeRequest {
    /// The tables, the most trusted first; or the plan, a .toml file; or both.
    pub files: Vec<String>,
    /// The file to write, unless it is the planned one.
    pub out: Option<PathBuf>,
    /// The names that the tables have for the columns of their shared key.
    pub on: Vec<String>,
    /// The prefix of all subjects, unless it is the planned one or the plan's name.
    pub prefix: Option<String>,
}

/// A merge plan with its path and text, and the tables that it names.
#[derive(Debug)]
pub struct PlanFile {
    /// The path of the plan.
    pub path: PathBuf,
    pub(super) text: String,
    /// The choices of the plan.
    pub plan: MergePlan,
    /// One line for each guess that this merge made about how to read its files, for the user to
    /// check.
    pub guesses: Vec<String>,
    /// The columns that this merge has kept apart from similar ones.
    pub separate_columns: Vec<SeparateColumn>,
    /// Advice on a column that may join the files, in case no rows are matched.
    pub key_advice: Option<String>,
    /// The path of the merged table.
    pub out: PathBuf,
    /// The tables of each file.
    pub(crate) sources: Vec<SourceTables>,
    surveyed: Vec<DraftedFile>,
    pub(crate) candidates: CandidateCache,
}

impl MergeRequest {
    /// The path of the plan, which need not exist yet.
    pub fn plan_path(&self) -> PathBuf {
        let beside_out = || self.out_or_default().with_extension("toml");
        self.named_plan().map_or_else(beside_out, PathBuf::from)
    }

    /// The file to write if there is no plan yet.
    pub fn out_or_default(&self) -> &Path {
        self.out.as_deref().unwrap_or(Path::new("merged.csv"))
    }

    fn named_plan(&self) -> Option<&String> {
        self.files.iter().find(|it| it.ends_with(".toml"))
    }

    fn tables(&self) -> impl Iterator<Item = &String> {
        let files = self.files.iter();
        files.filter(|it| Some(*it) != self.named_plan())
    }
}

impl PlanFile {
    /// Loads or creates the plan, and reads its files. New files are added, and a new edition of a
    /// file replaces that file's path. `journal_folder` is that of the database.
    pub fn update(
        command: &MergeRequest,
        consent: &mut PlanConsent,
        journal_folder: &Path,
        progress: &SharedProgress,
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
        let text = stored
            .clone()
            .unwrap_or_else(|| head(&out, &prefix, SCORE_SURE, &[]));
        let mut file = Self {
            plan: parsed(&text, &path)?,
            path,
            text,
            guesses: Vec::new(),
            separate_columns: Vec::new(),
            key_advice: None,
            out: PathBuf::new(),
            sources: Vec::new(),
            surveyed: Vec::new(),
            candidates: CandidateCache::default(),
        };
        let planned_out = || file.resolve(&file.plan.settings.out);
        file.out = command.out.clone().unwrap_or_else(planned_out);
        let named = command.tables().map(|it| place_of(it, &file.path));
        let named = named.collect::<Result<Vec<_>, _>>()?;
        for place in &named {
            consent.note_named(&file.resolve(&place.path));
        }
        let mut new = file.take_editions(named, command.named_plan().is_none(), progress)?;
        if command.prefix.is_some() && prefix != file.plan.settings.prefix
            || new.is_empty() && !file.is_keyed_by(&command.on)
            || file.ignores_key(&command.on)
        {
            return Err(file.mistake(
                "defines subjects that conflict with --prefix or --on: edit or delete the plan",
            ));
        }
        file.must_spare_inputs(&file.out, &new)?;
        file.must_spare_inputs(&file.crosswalk(), &new)?;
        if stored.is_none() && command.out.is_none() && !new.is_empty() && file.out.exists() {
            return Err(CommandFailure::Usage(format!(
                "{out} exists and was not created by a merge: name the file to write with --out"
            )));
        }
        if command.out.is_some() {
            consent.note_named(&file.out);
            consent.note_beside_named(&file.crosswalk());
        }
        if stored.is_some() && was_run_unasked(journal_folder, &file) {
            consent.inherit();
        }
        progress.begin_step("reading");
        file.read_sources(&new, consent, progress)?;
        file.leave_out_empty_new_files(&mut new)?;
        progress.begin_step("matching columns");
        file.survey()?;
        if file.add(new_periods(&file.surveyed))? {
            file.survey()?;
        }
        let has_new_column =
            |file: &DraftedFile| file.columns.iter().any(|it| file.is_new_column(it));
        if !new.is_empty() || file.surveyed.iter().any(has_new_column) {
            file.surveyed.clear();
            let draft = PlanDraft::of(&mut file, new, &command.on)?;
            if stored.is_none() {
                let divided_by = draft.dividing_column(&prefix);
                let score_min = divided_by.map_or(SCORE_SURE, |_| SCORE_STACKING);
                file.text = head(&out, &prefix, score_min, &draft.columns);
                file.guesses.extend(divided_by.map(|column| {
                    format!("the files have different periods of {column}, so they are stacked")
                }));
            }
            file.text.extend(
                draft
                    .files
                    .iter()
                    .map(|DraftedFile { file, .. }| file.block()),
            );
            file.guesses
                .extend(draft.guesses(&file.plan.settings.prefix));
            file.separate_columns = draft.separate_columns();
            file.plan = parsed(&file.text, &file.path)?;
            file.set(draft.into_entries())?;
            file.survey()?;
        }
        let surveyed = file.surveyed.iter();
        let orders = surveyed.filter_map(|it| it.key_date_order(&file.plan));
        if file.add(orders.collect())? {
            file.survey()?;
        }
        progress.finish();
        if file.plan.files.is_empty() {
            return Err(file.mistake("is missing or lists no file: name the tables to merge"));
        }
        let left_out = file.surveyed.iter().filter_map(DraftedFile::left_out);
        let cut_days = file
            .surveyed
            .iter()
            .filter_map(|it| cut_day(&it.tally.cells));
        file.guesses.extend(left_out.chain(cut_days));
        file.make_values_agree()?;
        if stored.as_ref() != Some(&file.text) {
            if stored.is_some_and(|it| it.contains("\r\n")) {
                file.text = file.text.replace("\r\n", "\n").replace('\n', "\r\n");
            }
            replace_file(&file.path, file.text.as_bytes())?;
        }
        file.leave_out_emptied_files();
        Ok(file)
    }

    /// A file without rows shows nothing by which its columns could be planned.
    fn leave_out_empty_new_files(
        &mut self,
        new: &mut Vec<TablePlace>,
    ) -> Result<(), CommandFailure> {
        if !self.sources.is_empty() && !self.sources.iter().any(SourceTables::has_rows) {
            return Err(CommandFailure::Refused(
                "there is nothing to merge: no file has a row".to_owned(),
            ));
        }
        let sources = self.sources.split_off(self.plan.files.len());
        for (place, tables) in std::mem::take(new).into_iter().zip(sources) {
            if tables.has_rows() {
                new.push(place);
                self.sources.push(tables);
            } else {
                self.guesses.push(format!(
                    "{} has no rows, and is not in the plan: name it again when it has some",
                    place.path
                ));
            }
        }
        Ok(())
    }

    /// Treats the planned files that now have no rows as if they had left the plan, for this run.
    fn leave_out_emptied_files(&mut self) {
        while let Some(place) = self.sources.iter().position(|it| !it.has_rows()) {
            self.sources.remove(place);
            self.surveyed.remove(place);
            let path = self.plan.files.remove(place).place.path;
            self.guesses
                .push(format!("{path} has no rows, so the table has none of it"));
        }
    }

    /// What each file states.
    pub(crate) fn tallies(&self) -> impl Iterator<Item = &SourceTally> {
        self.surveyed.iter().map(|it| &it.tally)
    }

    /// The written units of the numbers of each predicate that has any.
    fn units(&self) -> BTreeMap<&str, BTreeSet<&str>> {
        let mut units = BTreeMap::<_, BTreeSet<_>>::new();
        for [predicate, unit] in self.tallies().flat_map(|it| it.numbers.keys()) {
            units.entry(&**predicate).or_default().insert(&**unit);
        }
        units.retain(|_, units| units.iter().any(|it| !it.is_empty()));
        units
    }

    /// The predicates whose numbers need no conversion, since all are written in one unit.
    pub(crate) fn predicates_in_one_unit(&self) -> Vec<String> {
        let mut units = self.units();
        units.retain(|_, units| units.len() == 1 && self.plan.settings.scales_as_written);
        units.into_keys().map(str::to_owned).collect()
    }

    /// Gives each row its subject, and joins the rows. This uses the rows up.
    pub fn match_rows(&mut self, known: &mut KnownRows) -> MatchedRows {
        let rows = self.take_rows();
        MatchedRows::of(rows, &self.plan.settings, known, &mut self.candidates)
    }

    /// The sources that have a line which will be refused.
    pub(crate) fn refusing_sources(&self) -> impl Iterator<Item = &str> {
        let refusing = self.surveyed.iter().filter(|it| it.has_refused_rows());
        refusing.map(|it| it.file.source())
    }

    pub(crate) fn take_rows(&mut self) -> Vec<SourceRows> {
        let files = self.surveyed.iter_mut();
        Vec::from_iter(files.map(|it| it.take_rows(&self.plan.settings)))
    }

    /// The predicates for which the files have values.
    pub fn predicates(&self) -> impl Iterator<Item = &String> {
        self.surveyed.iter().flat_map(|it| it.values.keys())
    }

    /// The path of the crosswalk, which says where each input row went.
    pub fn crosswalk(&self) -> PathBuf {
        self.out.with_extension("crosswalk.csv")
    }

    /// The path of the file that keeps people's corrections.
    pub fn corrections(&self) -> PathBuf {
        self.path.with_extension("corrections.toml")
    }

    /// The path of each table of each file, relative to the plan.
    pub fn table_paths(&self) -> Vec<Vec<String>> {
        let paths = |(file, tables): (&PlannedFile, &SourceTables)| {
            let TablePlace { path, sheet, .. } = &file.place;
            let whole = self.resolve(path);
            let member = |name: &Path| match name.strip_prefix(&whole) {
                Ok(member) if member != Path::new("") => format!("{path}/{}", member.display()),
                _ => sheet
                    .iter()
                    .fold(path.clone(), |path, it| format!("{path}#{it}")),
            };
            tables.names().map(member).collect()
        };
        self.plan
            .files
            .iter()
            .zip(&self.sources)
            .map(paths)
            .collect()
    }

    /// Reads the planned and the `new` files, if the user consents to all that the plan reads and
    /// writes.
    fn read_sources(
        &mut self,
        new: &[TablePlace],
        consent: &mut PlanConsent,
        progress: &SharedProgress,
    ) -> Result<(), CommandFailure> {
        for written in [
            &self.path,
            &self.out,
            &self.crosswalk(),
            &self.corrections(),
        ] {
            consent.note_use("write", written);
        }
        let planned = self
            .plan
            .files
            .iter()
            .map(|it| (&it.place, Some(&it.mapping)));
        let places = Vec::from_iter(planned.chain(new.iter().map(|it| (it, None))));
        for (place, _) in &places {
            consent.note_use("read", &self.resolve(&place.path));
        }
        consent.must_be_given()?;
        let mut sources = Vec::new();
        for (place, mapping) in places {
            let path = self.resolve(&place.path);
            // A folder may hold links.
            let may_read = |file: &Path| {
                let is_link = |it: &&Path| *it != path && it.is_symlink();
                let within = file.ancestors().take_while(|it| it.starts_with(&path));
                within
                    .filter(is_link)
                    .for_each(|link| consent.note_use("read", link));
                consent.must_be_given()
            };
            sources.push(SourceTables::read(
                &path,
                &place.options(mapping.cloned(), &self.plan.settings),
                progress,
                may_read,
            )?);
        }
        self.sources = sources;
        Ok(())
    }

    /// Profiles the planned files by the plan as it now is.
    fn survey(&mut self) -> Result<(), CommandFailure> {
        self.surveyed.clear();
        self.surveyed = survey_files(self, Vec::new(), &[])?;
        Ok(())
    }

    /// Resolves a path in the plan against the plan's folder. URLs are returned unchanged.
    pub(crate) fn resolve(&self, path: &str) -> PathBuf {
        match self.path.parent().filter(|_| !is_address(path)) {
            Some(folder) => folder.join(path),
            None => path.into(),
        }
    }

    /// A digest of all that decides the claims: the plan's choices, the bytes of its files, and the
    /// units that curators have defined. `None` for a folder, a URL or an open database.
    pub(crate) fn fingerprint(
        &self,
        client: &NodeClient,
    ) -> Result<Option<ContentDigest>, CommandFailure> {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.plan.digest().as_bytes());
        for source in &self.sources {
            let Some(hash) = source.hash else {
                return Ok(None);
            };
            hasher.update(hash.as_bytes());
        }
        let mut converter = UnitConverter::new(client);
        for predicate in self.units().into_keys() {
            if let Some(unit) = converter.defined_unit(predicate)? {
                hasher.update(format!("{predicate:?} {unit:?}").as_bytes());
            }
        }
        Ok(Some(short_digest(&hasher.finalize())))
    }

    fn make_values_agree(&mut self) -> Result<(), CommandFailure> {
        if self.add(cell_formats(&self.surveyed))? {
            self.survey()?;
        }
        // The rows are matched as the next run will read them.
        if self.add(text_types(&self.surveyed, &self.plan.settings))? {
            self.survey()?;
        }
        let has_formats = set_formats(&self.surveyed, &mut self.plan);
        if set_range_ends(&self.sources, &mut self.plan) || has_formats {
            self.survey()?;
        }
        let guesses = set_value_types(&self.surveyed, &mut self.plan);
        self.guesses.extend(guesses);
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
        progress: &SharedProgress,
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
        taken
            .iter()
            .rev()
            .for_each(|line| progress.note(&harmless(line)));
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
    /// but neither builds its subjects from a shared key nor looks that key up.
    fn ignores_key(&self, names: &[String]) -> bool {
        let mappings = self.plan.files.iter().map(|it| &it.mapping);
        let own = mappings.filter(|it| it.subject.prefix() != self.plan.settings.prefix);
        let mut columns = own.flat_map(intake::Mapping::named_columns);
        let prefix = &self.plan.settings.prefix;
        let mut keyed = self
            .plan
            .files
            .iter()
            .filter(|it| !it.shared_key(prefix).is_empty());
        !keyed.any(|it| it.place.looked_up_by.is_some())
            && columns.any(|column| names.iter().any(|it| is_same_name(it, column)))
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
pub fn replace_file(path: &Path, bytes: &[u8]) -> Result<(), CommandFailure> {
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
