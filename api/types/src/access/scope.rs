//! The scopes of a key: its rights, and the subjects that they cover.

use model::record::{DistinctSubjects, Edition, KnownKind, OpaqueKind as _, Subject};
use model::search::SubjectPart;
use model::{AgentId, RecordBody, SubjectPrefix};
use std::fmt;
use std::sync::Arc;

/// One thing that a key allows.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyScope {
    /// Questions and records about these subjects.
    Read(SubjectPrefix),
    /// Signed records about these subjects. Records about no subject, like sources, come with any.
    Write(SubjectPrefix),
    /// Sending what this agent signs; with such a scope or the next, nothing that others do.
    Sign(AgentId),
    /// Sending what new agents sign, so many: each belongs to the key from its first record on.
    Enrol(u32),
    /// Following what is accepted, as far as the key may read it.
    Feed,
    /// Exports of all that the key may read.
    Export,
    /// Who asked what, as far as the key may read it.
    Audit,
    /// Metrics.
    Metrics,
    /// The admin listener, but for keys.
    Operate,
    /// Everything, and keys for others.
    Root,
}

impl KeyScope {
    /// The scopes that there are, for people.
    pub const EXPECTED: &str = "`read PREFIX`, `write PREFIX` (`*` for all subjects), `sign \
                                AGENT`, `enrol NUMBER`, `feed`, `export`, `audit`, `metrics`, \
                                `operate` or `root`";

    /// Reads a scope as it is printed.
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

/// A part of all subjects.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum SubjectScope {
    /// All of them.
    #[default]
    Every,
    /// Those under these prefixes: ascending, none within another.
    Below(Arc<[SubjectPrefix]>),
}

/// Which subjects a record is about.
enum AboutSubjects<'a> {
    /// Two at most.
    These([Option<&'a Subject>; 2]),
    /// That of an opaque record.
    One(Subject),
    /// Those that an opaque record tells apart.
    Two([Subject; 2]),
    /// None: it belongs to all.
    Global,
    /// This release cannot tell: the record is of a kind of a later release.
    Unknown,
}

impl SubjectScope {
    /// The union of prefixes.
    pub fn of<'a>(prefixes: impl IntoIterator<Item = &'a SubjectPrefix>) -> Self {
        let mut sorted: Vec<_> = prefixes.into_iter().cloned().collect();
        sorted.sort();
        let mut parts: Vec<SubjectPrefix> = Vec::new();
        for prefix in sorted {
            // A prefix that covers it is shorter, and so came before.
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

    /// Whether it has no subject at all.
    pub fn is_empty(&self) -> bool {
        matches!(self, Self::Below(parts) if parts.is_empty())
    }

    /// Its prefixes; `None` if it has every subject.
    pub fn prefixes(&self) -> Option<&[SubjectPrefix]> {
        match self {
            Self::Every => None,
            Self::Below(prefixes) => Some(prefixes),
        }
    }

    /// Whether all subjects of another scope belong to it.
    pub fn includes(&self, other: &Self) -> bool {
        let Some(own) = self.prefixes() else {
            return true;
        };
        let is_covered = |inner: &SubjectPrefix| own.iter().any(|one| one.covers(inner.as_str()));
        (other.prefixes()).is_some_and(|inner| inner.iter().all(is_covered))
    }

    /// Whether a subject belongs to it.
    pub fn contains(&self, subject: &Subject) -> bool {
        match self {
            Self::Every => true,
            Self::Below(parts) => parts.iter().any(|part| part.covers(subject.as_str())),
        }
    }

    /// Whether a record is listed: it is about subjects, and all of them belong here.
    pub fn lists(&self, body: &RecordBody) -> bool {
        match (self, about(body)) {
            (Self::Every, _) => true,
            (Self::Below(_), AboutSubjects::These(subjects)) => {
                subjects.into_iter().flatten().all(|one| self.contains(one))
            }
            (Self::Below(_), AboutSubjects::One(subject)) => self.contains(&subject),
            (Self::Below(_), AboutSubjects::Two(both)) => both.iter().all(|it| self.contains(it)),
            (Self::Below(_), AboutSubjects::Global | AboutSubjects::Unknown) => false,
        }
    }

    /// Whether a record may be shown to a client that names it, or taken from a client that sends
    /// it. This includes a record that is about no subject.
    pub fn takes(&self, body: &RecordBody) -> bool {
        let is_global = matches!(about(body), AboutSubjects::Global);
        self.lists(body) || (is_global && !self.is_empty())
    }

    /// The parts in the order of their subjects, each as one query selects it: of those subjects
    /// that begin with `prefix`. `None` where there is nothing to part.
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
            // A slash more than the longest subject has nothing below it.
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
        return match KnownKind::read(&body.canonical) {
            // It is about all subjects, and not about none.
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
