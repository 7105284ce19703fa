//! The scopes of a key: its rights, and the subjects that they cover.

use model::record::{
    DistinctSubjects, Edition, ImportedRecords, KnownKind, OpaqueKind as _, Subject, TableEdition,
};
use model::search::SubjectPart;
use model::{AgentId, RecordBody, SubjectPrefix};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// A permission granted to an access key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyScope {
    /// Allows queries and reads of records about the subjects under this prefix.
    Read(SubjectPrefix),
    /// Allows writing records about the subjects under this prefix. Any write scope also allows
    /// records without a subject, such as sources.
    Write(SubjectPrefix),
    /// Allows sending records signed by this agent. A key with a `Sign` or `Enrol` scope cannot
    /// send the records of other agents.
    Sign(AgentId),
    /// Allows sending records signed by up to this many new agents. An agent's first record binds
    /// it to the key.
    Enrol(u32),
    /// Allows following the feed of accepted records, within the key's read scopes.
    Feed,
    /// Allows exports, within the key's read scopes.
    Export,
    /// Allows reading the audit log, within the key's read scopes.
    Audit,
    /// Allows reading metrics.
    Metrics,
    /// Allows the admin API, except key management.
    Operate,
    /// Allows everything, including key management.
    Root,
}

impl KeyScope {
    /// The list of valid scopes, for error messages.
    pub const EXPECTED: &str = "`read PREFIX`, `write PREFIX` (`*` for all subjects), `sign \
                                AGENT`, `enrol NUMBER`, `feed`, `export`, `audit`, `metrics`, \
                                `operate` or `root`";

    /// Parses a scope from its `Display` form.
    pub fn parse(text: &str) -> Option<Self> {
        Some(match text.split_once(' ') {
            Some(("read", prefix)) => Self::Read(SubjectPrefix::parse(prefix)?),
            Some(("write", prefix)) => Self::Write(SubjectPrefix::parse(prefix)?),
            Some(("sign", agent)) => Self::Sign(AgentId::from_hex(agent)?),
            Some(("enrol", number)) => Self::Enrol(number.parse().ok()?),
            Some(_) => return None,
            None => match text {
                "feed" => Self::Feed,
                "export" => Self::Export,
                "audit" => Self::Audit,
                "metrics" => Self::Metrics,
                "operate" => Self::Operate,
                "root" => Self::Root,
                _ => return None,
            },
        })
    }
}

impl fmt::Display for KeyScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read(prefix) => write!(f, "read {prefix}"),
            Self::Write(prefix) => write!(f, "write {prefix}"),
            Self::Sign(agent) => write!(f, "sign {agent}"),
            Self::Enrol(number) => write!(f, "enrol {number}"),
            Self::Feed => f.write_str("feed"),
            Self::Export => f.write_str("export"),
            Self::Audit => f.write_str("audit"),
            Self::Metrics => f.write_str("metrics"),
            Self::Operate => f.write_str("operate"),
            Self::Root => f.write_str("root"),
        }
    }
}

/// A set of subjects, defined by prefixes.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum SubjectScope {
    /// All subjects.
    #[default]
    Every,
    /// The subjects under these prefixes, which are sorted and do not overlap.
    Below(Arc<[SubjectPrefix]>),
}

/// Which subjects a record is about.
enum AboutSubjects<'a> {
    /// Up to two subjects, borrowed from the record.
    These([Option<&'a Subject>; 2]),
    /// The subject parsed from an opaque record.
    One(Subject),
    /// The two subjects that an opaque record declares to be distinct.
    Two([Subject; 2]),
    /// The subjects under the prefixes of a table edition or of a list of imported records.
    Under(BTreeSet<Subject>),
    /// No subject: the record is shared by all subjects, as a source is.
    Global,
    /// The subjects cannot be listed: the record is of an unknown kind, or is an edition that
    /// covers all subjects.
    Unknown,
}

impl SubjectScope {
    /// Returns the scope of all subjects that any of `prefixes` covers.
    pub fn of<'a>(prefixes: impl IntoIterator<Item = &'a SubjectPrefix>) -> Self {
        let mut sorted: Vec<_> = prefixes.into_iter().cloned().collect();
        sorted.sort();
        let mut parts: Vec<SubjectPrefix> = Vec::new();
        for prefix in sorted {
            // A prefix that covers this one is shorter, so it sorted earlier.
            if !parts.iter().any(|part| part.covers(prefix.as_str())) {
                parts.push(prefix);
            }
        }
        if parts.iter().any(|part| part.as_str().is_empty()) {
            Self::Every
        } else {
            Self::Below(parts.into())
        }
    }

    /// Whether the scope contains no subject.
    pub fn is_empty(&self) -> bool {
        matches!(self, Self::Below(parts) if parts.is_empty())
    }

    /// The scope's prefixes; `None` if it contains every subject.
    pub fn prefixes(&self) -> Option<&[SubjectPrefix]> {
        match self {
            Self::Every => None,
            Self::Below(prefixes) => Some(prefixes),
        }
    }

    /// Whether the two scopes have a subject in common.
    pub fn meets(&self, other: &Self) -> bool {
        let (Some(own), Some(others)) = (self.prefixes(), other.prefixes()) else {
            return !self.is_empty() && !other.is_empty();
        };
        let covers = |outer: &[SubjectPrefix], inner: &[SubjectPrefix]| {
            (outer.iter()).any(|one| inner.iter().any(|it| one.covers(it.as_str())))
        };
        covers(own, others) || covers(others, own)
    }

    /// Whether this scope contains every subject of `other`.
    pub fn includes(&self, other: &Self) -> bool {
        let Some(own) = self.prefixes() else {
            return true;
        };
        let is_covered = |inner: &SubjectPrefix| own.iter().any(|one| one.covers(inner.as_str()));
        (other.prefixes()).is_some_and(|inner| inner.iter().all(is_covered))
    }

    /// Whether the subject is in this scope.
    pub fn contains(&self, subject: &Subject) -> bool {
        match self {
            Self::Every => true,
            Self::Below(parts) => parts.iter().any(|part| part.covers(subject.as_str())),
        }
    }

    /// Whether the scope has every subject that a table edition with these prefixes covers.
    pub fn contains_table(&self, prefixes: &BTreeSet<Subject>) -> bool {
        let Self::Below(parts) = self else {
            return true;
        };
        // The edition's prefix `a:` covers `a:b`, which the scope `a:` does not.
        let is_inside = |prefix: &Subject| {
            let below = match prefix.as_str().ends_with(Edition::SEPARATORS) {
                true => format!("{prefix}x"),
                false => prefix.to_string(),
            };
            self.contains(prefix) && parts.iter().any(|part| part.covers(&below))
        };
        !prefixes.is_empty() && prefixes.iter().all(is_inside)
    }

    /// Whether the scope has any subject that a table edition with these prefixes covers.
    pub fn meets_table(&self, prefixes: &BTreeSet<Subject>) -> bool {
        let Self::Below(parts) = self else {
            return true;
        };
        let overlaps = |part: &SubjectPrefix| {
            let mut all = prefixes.iter().map(Subject::as_str);
            prefixes.is_empty()
                || all.any(|it| part.covers(it) || TableEdition::prefix_covers(it, part.as_str()))
        };
        parts.iter().any(overlaps)
    }

    /// Whether a record appears in listings. In a restricted scope, the record must have subjects,
    /// and all of them must be in the scope.
    pub fn lists(&self, body: &RecordBody) -> bool {
        match (self, about(body)) {
            (Self::Every, _) => true,
            (Self::Below(_), AboutSubjects::These(subjects)) => {
                subjects.into_iter().flatten().all(|one| self.contains(one))
            }
            (Self::Below(_), AboutSubjects::One(subject)) => self.contains(&subject),
            (Self::Below(_), AboutSubjects::Two(both)) => both.iter().all(|it| self.contains(it)),
            (Self::Below(_), AboutSubjects::Under(prefixes)) => self.contains_table(&prefixes),
            (Self::Below(_), AboutSubjects::Global | AboutSubjects::Unknown) => false,
        }
    }

    /// Whether a client with this scope may fetch the record by id, or write it. Unlike `lists`,
    /// this allows records without a subject.
    pub fn takes(&self, body: &RecordBody) -> bool {
        let is_global = matches!(about(body), AboutSubjects::Global);
        self.lists(body) || (is_global && !self.is_empty())
    }

    /// Narrows ascending ranges of subjects to this scope. No range stands for all subjects.
    /// Returns `None` if the scope has none of them.
    pub fn narrowed(&self, listed: Vec<SubjectPart>) -> Option<Vec<SubjectPart>> {
        let Some(own) = self.parts(None) else {
            return Some(listed);
        };
        let narrowed = |part: &SubjectPart| match part {
            SubjectPart::One(subject) => {
                Vec::from_iter(self.contains(subject).then(|| part.clone()))
            }
            SubjectPart::Beginning(prefix) => self.parts(Some(prefix)).unwrap_or_default(),
        };
        let parts = match listed.is_empty() {
            true => own,
            false => listed.iter().flat_map(narrowed).collect(),
        };
        Some(parts).filter(|it| !it.is_empty())
    }

    /// Splits the scope's subjects that begin with `prefix` into sorted ranges, each of which one
    /// query can select. Returns `None` if the scope is unrestricted.
    pub fn parts(&self, prefix: Option<&Subject>) -> Option<Vec<SubjectPart>> {
        let Self::Below(prefixes) = self else {
            return None;
        };
        let wanted = prefix.map_or("", Subject::as_str);
        let mut parts: Vec<(String, bool)> = Vec::new();
        for own in prefixes.iter().map(SubjectPrefix::as_str) {
            let below = if own.ends_with('/') {
                own.to_owned()
            } else {
                if own.starts_with(wanted) {
                    parts.push((own.to_owned(), true));
                }
                format!("{own}/")
            };
            if below.starts_with(wanted) {
                parts.push((below, false));
            } else if wanted.starts_with(&below) {
                parts.push((wanted.to_owned(), false));
            }
        }
        parts.sort();
        let part = |(text, is_one): (String, bool)| {
            // If the added slash makes the subject too long, no subject can be below it.
            let subject = Subject::new(text).ok()?;
            Some(if is_one {
                SubjectPart::One(subject)
            } else {
                SubjectPart::Beginning(subject)
            })
        };
        Some(parts.into_iter().filter_map(part).collect())
    }
}

fn about(body: &RecordBody) -> AboutSubjects<'_> {
    if let RecordBody::Opaque(body) = body {
        if let Some(distinct) = DistinctSubjects::from_canonical(&body.canonical) {
            return AboutSubjects::Two([distinct.from, distinct.to]);
        }
        if let Some(edition) = TableEdition::from_canonical(&body.canonical) {
            return AboutSubjects::Under(edition.prefixes);
        }
        if let Some(list) = ImportedRecords::from_canonical(&body.canonical) {
            return AboutSubjects::Under(list.prefixes);
        }
        return match KnownKind::read(&body.canonical) {
            // An edition without a subject covers all subjects, so it is not `Global`.
            Some((kind, topic)) if kind.word == Edition::KIND && topic.subject.is_none() => {
                AboutSubjects::Unknown
            }
            Some((_, topic)) => topic
                .subject
                .map_or(AboutSubjects::Global, AboutSubjects::One),
            None => AboutSubjects::Unknown,
        };
    }
    match body.subjects() {
        [None, None] => AboutSubjects::Global,
        subjects => AboutSubjects::These(subjects),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn scope(prefixes: &[&str]) -> SubjectScope {
        let parse = |text: &&str| SubjectPrefix::parse(text).unwrap();
        SubjectScope::of(&prefixes.iter().map(parse).collect::<Vec<_>>())
    }

    fn subject(text: &str) -> Subject {
        Subject::new(text).unwrap()
    }

    #[test]
    fn a_prefix_ends_at_a_segment() {
        let own = scope(&["hr://team-a", "geo://"]);
        let seen = ["hr://team-a", "hr://team-a/ada", "geo://BO", "geo://"];
        let hidden = ["hr://team-ab", "hr://", "hr://team", "Geo://BO", "geo:/"];
        assert!(seen.iter().all(|text| own.contains(&subject(text))));
        assert!(!hidden.iter().any(|text| own.contains(&subject(text))));
        assert!(scope(&["*"]).contains(&subject("x")) && scope(&["a", "*"]) == SubjectScope::Every);
        assert!(scope(&[]).is_empty());
        assert!(own.includes(&scope(&["hr://team-a/", "geo://BO"])) && own.includes(&own));
        for wider in ["*", "hr://", "hr://team-ab"] {
            assert!(!own.includes(&scope(&["geo://", wider])), "{wider}");
        }
        assert!(!scope(&["a/"]).includes(&scope(&["a"])));
    }

    #[test]
    fn a_table_lies_in_a_scope_only_if_every_subject_under_its_prefixes_does() {
        let own = scope(&["hr://a", "isbn:"]);
        let cases: [(&[&str], bool, bool); 7] = [
            (&["hr://a"], true, true),
            (&["hr://a/", "hr://a/x:"], true, true),
            (&["hr://a/", "hr://b/"], false, true),
            (&["hr://"], false, true),
            (&["isbn:"], false, true),
            (&[], false, true),
            (&["hr://ab"], false, false),
        ];
        for (prefixes, is_inside, is_met) in cases {
            let table = prefixes.iter().map(|it| subject(it)).collect();
            assert_eq!(own.contains_table(&table), is_inside, "{prefixes:?}");
            assert_eq!(own.meets_table(&table), is_met, "{prefixes:?}");
        }
    }

    #[test]
    fn scopes_are_read_as_they_are_printed() {
        for text in [
            "read *",
            "read hr://a b",
            "write x/",
            "sign 3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29",
            "enrol 5",
            "feed",
            "export",
            "audit",
            "metrics",
            "operate",
            "root",
        ] {
            assert_eq!(KeyScope::parse(text).unwrap().to_string(), text);
        }
        for wrong in ["read", "read ", "feed x", "admin", "Read *", "", "read a\n"] {
            assert_eq!(KeyScope::parse(wrong), None, "{wrong:?}");
        }
    }

    proptest! {
        #[test]
        fn the_parts_select_each_subject_of_the_scope_once_and_in_order(
            prefixes in prop::collection::vec("[ab/!]{1,4}", 0..4),
            wanted in prop::option::of("[ab/!]{1,3}"),
            asked in prop::collection::btree_set("[ab/!]{1,5}", 1..40),
        ) {
            let prefixes: Vec<_> = prefixes.iter().map(String::as_str).collect();
            let scope = scope(&prefixes);
            let wanted = wanted.map(|text| subject(&text));
            let subjects: Vec<_> = asked.iter().map(|text| subject(text)).collect();
            let begins = |one: &Subject| {
                wanted
                    .as_ref()
                    .is_none_or(|wanted| one.as_str().starts_with(wanted.as_str()))
            };
            let expected: Vec<_> = subjects
                .iter()
                .filter(|one| scope.contains(one) && begins(one))
                .collect();
            let parts = scope.parts(wanted.as_ref()).unwrap();
            let selected = |part: &SubjectPart| subjects.iter().filter({
                let part = part.clone();
                move |one| match &part {
                    SubjectPart::One(subject) => subject == *one,
                    SubjectPart::Beginning(prefix) => one.as_str().starts_with(prefix.as_str()),
                }
            }).collect::<Vec<_>>();
            prop_assert_eq!(parts.iter().flat_map(selected).collect::<Vec<_>>(), expected);
        }
    }
}
