//! The user's consent to the steps of a plan that leave its folder.
//!
//! A plan may come from somebody else's repository, and so may any file or link beside it. A place
//! that the user names on the command line needs no further consent. Consent is remembered outside
//! the plan's folder, in a file that is safe to delete.

use crate::plan::file::replace_file;
use common::failure::CommandFailure;
use common::progress::SharedProgress;
use common::text::harmless;
use importer::is_address;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf, absolute};

/// The folder of remembered consent, inside the user's key folder.
const CONSENT_FOLDER: &str = "trusted-plans";
/// Maximum symbolic links that are followed in a row.
const LINKS_MAX: usize = 40;

/// The steps that one plan may take, and those for which it lacks consent.
#[derive(Debug)]
pub struct PlanConsent {
    plan: PathBuf,
    /// The plan's folder, without links.
    folder: PathBuf,
    /// The file that lists the steps to which the user has consented.
    record: PathBuf,
    granted: BTreeSet<String>,
    has_changed: bool,
    /// The files, folders and URLs that the command line names.
    named: Vec<PathBuf>,
    /// Whether the user consents to any step in this run.
    trusts: bool,
    lacking: BTreeSet<String>,
    progress: SharedProgress,
}

impl PlanConsent {
    /// Reads the consent that the user with this key folder has given to a plan. With `trusts`,
    /// the user consents to all its steps.
    pub fn of(plan: &Path, user_keys: &Path, trusts: bool, progress: SharedProgress) -> Self {
        let folder = resolved(plan.parent().unwrap_or(plan));
        let whole = folder.join(plan.file_name().unwrap_or_default());
        let name = blake3::hash(whole.as_os_str().as_encoded_bytes());
        let record = user_keys.join(CONSENT_FOLDER).join(format!("{name}.json"));
        let granted = fs::read(&record).ok();
        let granted = granted.and_then(|bytes| serde_json::from_slice(&bytes).ok());
        Self {
            plan: plan.to_owned(),
            folder,
            record,
            granted: granted.unwrap_or_default(),
            has_changed: false,
            named: Vec::new(),
            trusts,
            lacking: BTreeSet::new(),
            progress,
        }
    }

    /// Takes the steps of this run for granted, if no consent is remembered yet. This is for a plan
    /// that the user has run with a release that asked for none.
    pub(crate) fn inherit(&mut self) {
        if !self.record.exists() {
            self.trusts = true;
            self.has_changed = true;
        }
    }

    /// Notes a file, folder or URL that the user has named.
    pub(crate) fn note_named(&mut self, place: &Path) {
        self.named.push(resolved(place));
    }

    /// Notes a file that the user has named by naming another file beside it. The consent does not
    /// extend to where a link of that name leads.
    pub(crate) fn note_beside_named(&mut self, file: &Path) {
        let folder = resolved(file.parent().unwrap_or(file));
        (self.named).push(folder.join(file.file_name().unwrap_or_default()));
    }

    /// Notes that the plan does something with a file, folder or URL. `verb` says what.
    pub(crate) fn note_use(&mut self, verb: &str, place: &Path) {
        let place = resolved(place);
        let is_hidden = |it: Component<'_>| it.as_os_str().as_encoded_bytes().starts_with(b".");
        let within = place.strip_prefix(&self.folder);
        if !within.is_ok_and(|it| !it.components().any(is_hidden)) {
            let is_named = self.named.iter().any(|it| place.starts_with(it));
            self.note(format!("{verb} {}", place.display()), is_named);
        }
    }

    /// Notes that the plan keeps its database in a folder, which may be a link or contain links.
    pub fn note_folder(&mut self, folder: &Path) {
        self.note_use("keep its database in", folder);
        let mut unread = vec![folder.to_owned()];
        while let Some(folder) = unread.pop() {
            for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
                match entry.file_type() {
                    Ok(it) if it.is_symlink() => self.note_use("write", &entry.path()),
                    Ok(it) if it.is_dir() => unread.push(entry.path()),
                    Ok(_) | Err(_) => {}
                }
            }
        }
    }

    /// Notes any other step that needs consent, like `apply the settings in FILE`.
    pub fn note_step(&mut self, step: String) {
        self.note(step, false);
    }

    /// Fails if any step so far lacks consent. Otherwise remembers the new consent.
    pub fn must_be_given(&mut self) -> Result<(), CommandFailure> {
        if !self.lacking.is_empty() {
            let steps = self
                .lacking
                .iter()
                .map(|it| format!("\n  {}", harmless(it)));
            return Err(CommandFailure::Refused(format!(
                "{} needs your consent, so nothing is merged. It would{}\n\
                 If that is what you want, merge once with --trust",
                harmless(&self.plan.display().to_string()),
                String::from_iter(steps)
            )));
        }
        if std::mem::take(&mut self.has_changed) {
            // If the record cannot be written, the next run asks again.
            let steps = serde_json::to_vec(&self.granted).unwrap_or_default();
            replace_file(&self.record, &steps).ok();
        }
        Ok(())
    }

    fn note(&mut self, step: String, is_named: bool) {
        if self.granted.contains(&step) {
            return;
        }
        if !is_named && !self.trusts {
            self.lacking.insert(step);
            return;
        }
        if !is_named {
            self.progress
                .note(&harmless(&format!("From now on, the plan may {step}.")));
        }
        self.has_changed = true;
        self.granted.insert(step);
    }
}

/// The absolute path to which `place` leads, also if it does not exist. A URL stays as it is.
fn resolved(place: &Path) -> PathBuf {
    if is_address(&place.to_string_lossy()) {
        return place.to_owned();
    }
    let mut place = Path::new(".").join(place);
    for _ in 0..LINKS_MAX {
        let Ok(target) = fs::read_link(&place) else {
            break;
        };
        place.pop();
        place.push(target);
    }
    let place = absolute(&place).unwrap_or(place);
    let existing = place.ancestors().find_map(|ancestor| {
        let rest = place.strip_prefix(ancestor).ok()?;
        let real = ancestor.canonicalize().ok()?;
        Some(PathBuf::from_iter(
            real.components().chain(rest.components()),
        ))
    });
    existing.unwrap_or(place)
}

#[cfg(test)]
mod tests {
    use crate::testing::PlanFolder;
    use std::fs::{File, Permissions, set_permissions};
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    const TABLE: &str = "name,pay\nAnn,1\nBob,2\n";

    /// A folder with somebody else's plan, which reads `path` and writes `out`.
    fn cloned(path: &str, out: &str) -> PlanFolder {
        let mut folder = PlanFolder::on("");
        folder.request.out = None;
        folder.request.files = vec![folder.at("merged.toml").display().to_string()];
        for name in ["../private", "data", ".git"] {
            std::fs::create_dir(folder.at(name)).unwrap();
            folder.write(&format!("{name}/a.csv"), TABLE);
        }
        let block = format!("[[file]]\npath = '{path}'\nsource = 'a'\nsubject = 'm://{{name}}'");
        let plan = format!("out = '{out}'\nprefix = 'm://'\naccept_above = 0.8\n{block}\n");
        folder.write("merged.toml", &plan);
        folder
    }

    fn refusal(folder: &PlanFolder) -> String {
        let planned = folder.plan(&[]);
        planned.err().map(|it| it.to_string()).unwrap_or_default()
    }

    #[test]
    fn a_plan_needs_consent_for_each_place_outside_its_folder() {
        assert_eq!(refusal(&cloned("data", "merged.csv")), "");
        for (path, out, expected) in [
            ("../private", "merged.csv", "/private\n"),
            ("data/../../private/a.csv", "merged.csv", "/private/a.csv\n"),
            (".git/a.csv", "merged.csv", "/.git/a.csv\n"),
            ("data", "../private/new.csv", "/private/new.csv\n"),
            (
                "http://127.0.0.1:9/a.csv",
                "merged.csv",
                "read http://127.0.0.1:9/a.csv\n",
            ),
        ] {
            let said = refusal(&cloned(path, out));
            assert!(
                said.contains(expected) && said.ends_with("--trust"),
                "{said}"
            );
        }
    }

    #[test]
    fn only_the_plan_that_the_user_ran_with_an_earlier_release_needs_no_consent() {
        for (case, source, digits, mode) in [
            ("own", "a", 64, 0o755),
            ("another merge", "b", 64, 0o755),
            ("this release", "a", 32, 0o755),
            ("cloned under umask 077", "a", 64, 0o700),
            ("unpacked", "a", 64, 0o755),
        ] {
            let folder = cloned("../private/a.csv", "merged.csv");
            for (name, mode) in [("../keys", 0o700), ("../keys/merges", mode)] {
                std::fs::create_dir(folder.at(name)).unwrap();
                set_permissions(folder.at(name), Permissions::from_mode(mode)).unwrap();
            }
            let journal = serde_json::json!({
                "sources": [source],
                "fingerprint": "0".repeat(digits),
                "edition_ms": 1,
                "aliases": [],
            });
            let name = format!("../keys/merges/{}.json", blake3::hash(b"m://"));
            folder.write(&name, &journal.to_string());
            if case == "unpacked" {
                let file = File::open(folder.at(&name)).unwrap();
                file.set_modified(std::time::UNIX_EPOCH).unwrap();
            }
            let said = refusal(&folder);
            match case {
                "own" => assert_eq!(said, ""),
                _ => assert!(said.ends_with("--trust"), "{case}: {said}"),
            }
        }
    }

    #[test]
    fn a_link_is_a_place_outside() {
        for (link, target) in [
            ("merged.csv", "../private/a.csv"),
            ("merged.crosswalk.csv", "../private/none"),
            ("merged.corrections.toml", "../private/a.csv"),
            ("data/b.csv", "../../private/a.csv"),
        ] {
            let folder = cloned("data", "merged.csv");
            symlink(target, folder.at(link)).unwrap();
            assert!(refusal(&folder).contains("/private/"), "{link}");
        }
    }

    #[test]
    fn consent_is_remembered_but_does_not_extend_to_a_changed_plan() {
        let mut folder = cloned("../private/a.csv", "merged.csv");
        folder.trusts = true;
        assert_eq!(refusal(&folder), "");
        folder.trusts = false;
        assert_eq!(refusal(&folder), "");
        folder.write("../private/b.csv", TABLE);
        let plan = std::fs::read_to_string(folder.at("merged.toml")).unwrap();
        folder.write("merged.toml", &plan.replace("a.csv", "b.csv"));
        assert!(refusal(&folder).contains("/private/b.csv"));
        // Naming the file is consent too.
        folder.plan(&[("../private/b.csv", TABLE)]).unwrap();
        assert_eq!(refusal(&folder), "");
    }
}
