//! Everything that a history can do. A new record kind or ruling does not compile without a place
//! here.

use api_types::request::RulingKind;
use cluster::control::{AuthorityRuling, RuledSetting};
use model::RecordKind;

/// What a step does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Act {
    /// Stores a record of this kind, with the records that it needs to take effect.
    Record(RecordKind),
    /// Two agents state different values, one of them on a source that is not stored yet.
    Dispute,
    /// One agent forbids a value on one subject, with the greatest weight.
    Prohibition,
    /// One agent states more values than a query reads, and the newest are retracted.
    LongSeries,
    /// One value ends in a few seconds, and another begins then.
    EndingValue,
    /// A curator decides a question.
    Decision,
    /// A curator sets a claim aside.
    Quarantine,
    /// Retracts a record that is no claim, which may be a retraction.
    Withdrawal,
    /// Imports an edition of a table.
    Import,
    /// Imports an edition that lacks a row, and ends that row's claims.
    Prune,
    /// Undoes an import.
    Undo,
    /// Retracts the start of a merge, as a run does when it has finished.
    EndMerge,
    /// The other team tries to take back our records.
    Trespass,
    /// A ruling on one of the team's agents.
    Ruling(RulingKind),
    /// Makes our curator a curator of all subjects.
    AppointForAll,
    /// Opens or closes the tiers for agents without a grant.
    OpenTiers(bool),
    /// Opens or closes the database for agents that are not admitted.
    OpenAgents(bool),
    /// Changes the default lens.
    DefaultLens,
    /// Erases one record.
    EraseRecord,
    /// Erases a subject.
    EraseSubject,
    /// Erases all subjects under a prefix.
    ErasePrefix,
    /// Erases the claims of an import.
    EraseImport,
    /// Imports an edition with a value that no other claim has.
    ImportSecret,
    /// Erases the claim with the latest such value, and tries to import the value again.
    EraseSecret,
    /// Lets some seconds pass without a write.
    Wait,
    /// Lets days pass.
    Sleep,
}

impl Act {
    /// The act's name in a printed history.
    pub(super) fn name(self) -> String {
        match self {
            Self::Record(RecordKind::Import) => "unfinished_import".to_owned(),
            Self::Record(kind) => kind.as_str().to_owned(),
            Self::Ruling(kind) => format!("{kind:?}"),
            Self::OpenTiers(true) => "OpenTiers".to_owned(),
            Self::OpenTiers(false) => "CloseTiers".to_owned(),
            Self::OpenAgents(true) => "OpenAgents".to_owned(),
            Self::OpenAgents(false) => "CloseAgents".to_owned(),
            Self::Dispute
            | Self::Prohibition
            | Self::LongSeries
            | Self::EndingValue
            | Self::Decision
            | Self::Quarantine
            | Self::Withdrawal
            | Self::Import
            | Self::Prune
            | Self::Undo
            | Self::EndMerge
            | Self::Trespass
            | Self::AppointForAll
            | Self::DefaultLens
            | Self::EraseRecord
            | Self::EraseSubject
            | Self::ErasePrefix
            | Self::EraseImport
            | Self::ImportSecret
            | Self::EraseSecret
            | Self::Wait
            | Self::Sleep => format!("{self:?}"),
        }
    }

    /// Whether the act is meant to affect all teams.
    pub(super) fn is_for_everybody(self) -> bool {
        matches!(
            self,
            Self::Record(RecordKind::PredicateAlias | RecordKind::DistinctPredicates)
                | Self::AppointForAll
                | Self::OpenTiers(_)
                | Self::OpenAgents(_)
                | Self::DefaultLens
                | Self::Wait
                | Self::Sleep
        )
    }
}

/// Lists the variants of an enum, and does not compile if one is missing.
macro_rules! every {
    ($enum:ident: $($variant:ident)*) => {{
        const _: fn($enum) = |($($enum::$variant)|*)| ();
        [$($enum::$variant),*]
    }};
}

/// All acts, in groups. A history keeps the acts of a group in order and close together.
pub(super) fn groups() -> Vec<Vec<Act>> {
    use RulingKind::{Admit, Appoint, Block, Dismiss, Expel, Grant, Retire, Revoke, Unblock};
    let kinds = every!(RecordKind:
        Assertion Vote Alias Retraction Source Epoch GoldStandard Outcome Predicate LearnedPart
        LearnedRun PredicateAlias Edition PredicateRule DistinctSubjects DistinctPredicates KeyLink
        Import TableEdition ImportedRecords MergeAliases MergeRun MergeStart Embedding
    );
    let mut groups = vec![
        vec![Act::Dispute, Act::Record(RecordKind::Source)],
        vec![Act::LongSeries, Act::Withdrawal],
        vec![Act::EndingValue, Act::Wait],
        vec![Act::Decision, Act::Ruling(Retire), Act::Ruling(Appoint)],
        vec![Act::Quarantine, Act::Ruling(Dismiss), Act::AppointForAll],
        vec![Act::Ruling(Dismiss), Act::Ruling(Appoint)],
        vec![Act::Import, Act::Prune, Act::Undo],
        vec![Act::Ruling(Block), Act::Dispute, Act::Ruling(Unblock)],
        vec![Act::Ruling(Grant), Act::Ruling(Revoke)],
        vec![Act::OpenTiers(false), Act::OpenTiers(true)],
        vec![
            Act::Ruling(Admit),
            Act::OpenAgents(false),
            Act::Ruling(Expel),
            Act::OpenAgents(true),
        ],
        vec![Act::Record(RecordKind::MergeStart), Act::EndMerge],
        vec![Act::Prohibition],
        vec![Act::DefaultLens],
        vec![Act::Withdrawal],
        vec![Act::EraseRecord],
        vec![Act::EraseSubject],
        vec![Act::ErasePrefix],
        vec![Act::ImportSecret, Act::EraseImport],
        vec![Act::ImportSecret, Act::EraseSecret],
        vec![Act::Sleep],
    ];
    let listed = groups.concat();
    let alone = kinds.map(Act::Record).into_iter();
    groups.extend(alone.filter(|it| !listed.contains(it)).map(|it| vec![it]));
    let rulings = every!(RulingKind: Appoint Retire Dismiss Grant Revoke Admit Expel Block Unblock);
    assert!(rulings.iter().all(|it| listed.contains(&Act::Ruling(*it))));
    groups
}

/// The act that leads to each ruling of the control plane. `None` if no answer depends on the
/// ruling, or if only an upgrade makes it.
const _: fn(AuthorityRuling) -> Option<Act> = |ruling| {
    Some(match ruling {
        AuthorityRuling::Appoint(_) => Act::AppointForAll,
        AuthorityRuling::Set(RuledSetting::AppointFor(_)) => Act::Ruling(RulingKind::Appoint),
        AuthorityRuling::Dismiss(_)
        | AuthorityRuling::WithdrawWork(_)
        | AuthorityRuling::Set(RuledSetting::DismissFrom(_)) => Act::Ruling(RulingKind::Dismiss),
        AuthorityRuling::Retire(..) => Act::Ruling(RulingKind::Retire),
        AuthorityRuling::Grant(..) => Act::Ruling(RulingKind::Grant),
        AuthorityRuling::Revoke(_) => Act::Ruling(RulingKind::Revoke),
        AuthorityRuling::Admit(_) => Act::Ruling(RulingKind::Admit),
        AuthorityRuling::Expel(_) => Act::Ruling(RulingKind::Expel),
        AuthorityRuling::Block(..) => Act::Ruling(RulingKind::Block),
        AuthorityRuling::Unblock(_) => Act::Ruling(RulingKind::Unblock),
        AuthorityRuling::OpenTiers(is_open) => Act::OpenTiers(is_open),
        AuthorityRuling::OpenAgents(is_open) => Act::OpenAgents(is_open),
        AuthorityRuling::Set(RuledSetting::DefaultLens(_)) => Act::DefaultLens,
        AuthorityRuling::Set(RuledSetting::LensVersion(_) | RuledSetting::AckPolicy(_))
        | AuthorityRuling::Activated(_)
        | AuthorityRuling::Enrol(..)
        | AuthorityRuling::Release(_) => return None,
    })
};
