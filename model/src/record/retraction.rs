//! Retractions, and quarantines.

use super::field::{ArchivedSubject, Authors, Brief, Subject};
use crate::compat::{self, TYPED_SINCE};
use crate::id::RecordId;
use crate::refusal::InputRefusal;
use crate::time::Timestamp;
use rkyv::{Archive, Deserialize, Serialize};

/// A statement that a claim, or a source, no longer stands. Well-formed, not signed.
///
/// It is stored in its target's partition. It counts only if an author of the target or a curator
/// signed it, which is checked at read time.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[rkyv(derive(Debug))]
pub struct Retraction {
    /// The agents that sign the retraction.
    pub authors: Authors,
    /// When the authors made the retraction.
    pub timestamp: Timestamp,
    /// The id of the retracted record.
    pub target: RecordId,
    /// The target's subject, if it has one, and whether it is only quarantined.
    pub scope: RetractionScope,
    /// The reason exactly as signed. Use [`Retraction::why`] for display.
    pub reason: Brief,
}

/// Where a retraction's target is stored, and whether it is retracted or quarantined. The first two
/// variants are archived like the `Option<Subject>` that formats 1 and 2 store here.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[rkyv(derive(Debug))]
pub enum RetractionScope {
    /// Retracts a record in the global partition.
    Global,
    /// Retracts a record on this subject.
    Subject(Subject),
    /// Sets a claim on this subject aside until a curator has reviewed it.
    Quarantine(Subject),
}

impl From<Option<Subject>> for RetractionScope {
    fn from(subject: Option<Subject>) -> Self {
        subject.map_or(Self::Global, Self::Subject)
    }
}

macro_rules! readers {
    ($($retraction:ident, $scope:ident, $subject:ident;)*) => {$(
        impl $retraction {
            /// The subject of the target, unless the target is global.
            pub fn subject(&self) -> Option<&$subject> {
                match &self.scope {
                    $scope::Global => None,
                    $scope::Subject(subject) | $scope::Quarantine(subject) => Some(subject),
                }
            }

            /// Whether this is a quarantine, in either the typed or the legacy encoding.
            pub fn is_quarantine(&self) -> bool {
                self.has_quarantine_scope()
                    || compat::decode_quarantine(self.reason.as_str()).is_some()
            }

            /// The reason without the legacy `quarantine: ` prefix.
            pub fn why(&self) -> &str {
                let reason = self.reason.as_str();
                match self.has_quarantine_scope() {
                    true => reason,
                    false => compat::decode_quarantine(reason).unwrap_or(reason),
                }
            }

            pub(crate) fn has_quarantine_scope(&self) -> bool {
                matches!(self.scope, $scope::Quarantine(_))
            }
        }
    )*};
}

readers! {
    Retraction, RetractionScope, Subject;
    ArchivedRetraction, ArchivedRetractionScope, ArchivedSubject;
}

impl Retraction {
    /// Converts a quarantine to the legacy encoding if format `version` requires it.
    pub(super) fn spell_for(&mut self, version: u16) -> Result<(), InputRefusal> {
        if version < TYPED_SINCE && self.has_quarantine_scope() {
            self.reason = Brief::new(compat::encode_quarantine(self.reason.as_str()))?;
            self.scope = self.subject().cloned().into();
        }
        Ok(())
    }
}

#[test]
fn a_scope_has_the_archive_of_an_optional_subject() {
    use rkyv::{rancor::Error, to_bytes};
    for text in [None, Some("a"), Some("too long to be inline")] {
        let subject = text.map(|text| Subject::new(text).unwrap());
        let former = to_bytes::<Error>(&subject).unwrap();
        assert_eq!(
            *to_bytes::<Error>(&RetractionScope::from(subject)).unwrap(),
            *former
        );
    }
}

#[test]
fn a_quarantine_means_the_same_in_each_format() {
    for (version, since, reason) in [
        (2, 1, "quarantine: quarantine: odd"),
        (3, 3, "quarantine: odd"),
    ] {
        let mut mark = Retraction {
            authors: Authors::new(vec![crate::AgentId([1; 32])]).unwrap(),
            timestamp: Timestamp::EPOCH,
            target: RecordId([2; 32]),
            scope: RetractionScope::Quarantine(Subject::new("a").unwrap()),
            reason: Brief::new("quarantine: odd").unwrap(),
        };
        mark.spell_for(version).unwrap();
        assert!(mark.is_quarantine());
        assert_eq!(
            (mark.reason.as_str(), mark.why()),
            (reason, "quarantine: odd")
        );
        assert_eq!(super::RecordBody::from(mark).since(), since);
    }
}
