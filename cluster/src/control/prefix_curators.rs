//! The appointments of curators for a prefix, as a history among the rulings.
//!
//! Like [lens settings](super::lenses), each is written as grants of the weakest tier to reserved
//! ids. So it has a time and a place in backups, and a node of an earlier release keeps it and
//! takes the agent for no curator at all. The **text** of an appointment is the agent's id and the
//! prefix. It is cut into pieces, one for each id:
//!
//! | bytes | in the id |
//! |---|---|
//! | 8 | [`RESERVED`] |
//! | 8 | the beginning of the BLAKE3 hash of the text |
//! | 1 | the number of the piece, from 0 |
//! | 15 | the piece; the last is filled with zeros, which no prefix has |
//!
//! An appointment is in force while all its pieces are granted. Piece 0 is granted last, and is the
//! only one that is ever revoked.

use super::authorities::{AuthorityRuling, TimedRuling};
use model::record::SourceClass;
use model::{AgentId, Stamp, SubjectPrefix};
use std::collections::BTreeSet;

/// The beginning of every reserved id.
pub(super) const RESERVED: &[u8; 8] = b"stemedb@";
/// Where the number of the piece stands in an id.
const NUMBER_AT: usize = 16;
const PIECE_BYTES: usize = 15;

/// An agent as the curator of the subjects under one prefix.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PrefixAppointment {
    /// The agent.
    pub agent: AgentId,
    /// The prefix, never that of all subjects.
    pub prefix: SubjectPrefix,
}

impl PrefixAppointment {
    /// The rulings that put it in force, in the order in which they are to be decided.
    pub fn rulings(&self) -> Vec<AuthorityRuling> {
        let grant = |id| AuthorityRuling::Grant(id, SourceClass::Anecdotal);
        self.ids().into_iter().rev().map(grant).collect()
    }

    /// The ruling that ends it.
    pub fn dismissal(&self) -> Option<AuthorityRuling> {
        self.ids().first().copied().map(AuthorityRuling::Revoke)
    }

    /// When each appointment began (`true`) and ended, in the order of time.
    pub fn history(rulings: &[TimedRuling]) -> Vec<(Stamp, Self, bool)> {
        let mut granted = BTreeSet::new();
        let mut history = Vec::new();
        for ruled in rulings {
            let (AuthorityRuling::Grant(id, _) | AuthorityRuling::Revoke(id)) = ruled.ruling else {
                continue;
            };
            if !id.0.starts_with(RESERVED) {
                continue;
            }
            granted.insert(id);
            let begins = matches!(ruled.ruling, AuthorityRuling::Grant(..));
            history.extend(Self::read(id, &granted).map(|read| (ruled.at, read, begins)));
        }
        history
    }

    /// Those in force after these rulings.
    pub fn in_force(rulings: &[TimedRuling]) -> BTreeSet<Self> {
        let mut in_force = BTreeSet::new();
        for (_, appointment, begins) in Self::history(rulings) {
            match begins {
                true => in_force.insert(appointment),
                false => in_force.remove(&appointment),
            };
        }
        in_force
    }

    /// The appointment of which `first` is piece 0, if all its pieces are there.
    fn read(first: AgentId, granted: &BTreeSet<AgentId>) -> Option<Self> {
        let (name, [0, ..]) = first.0.split_at_checked(NUMBER_AT)? else {
            return None;
        };
        let ids = granted.range(first..).copied();
        let ids: Vec<_> = ids.take_while(|id| id.0.starts_with(name)).collect();
        let text = ids
            .iter()
            .flat_map(|id| id.0.into_iter().skip(NUMBER_AT + 1));
        let text: Vec<_> = text.collect();
        let (agent, prefix) = text.split_first_chunk()?;
        let prefix = str::from_utf8(prefix).ok()?.trim_end_matches('\0');
        let read = Self {
            agent: AgentId(*agent),
            prefix: SubjectPrefix::parse(prefix)?,
        };
        (read.ids() == ids).then_some(read)
    }

    fn ids(&self) -> Vec<AgentId> {
        let text = [&self.agent.0, self.prefix.as_str().as_bytes()].concat();
        let hash = blake3::hash(&text);
        let id = |(number, piece): (u8, &[u8])| {
            let name = RESERVED.iter().chain(hash.as_bytes()).take(NUMBER_AT);
            let number = [number];
            let bytes = name.chain(&number).chain(piece);
            let mut id = [0; 32];
            id.iter_mut().zip(bytes).for_each(|(to, from)| *to = *from);
            AgentId(id)
        };
        (0..=u8::MAX)
            .zip(text.chunks(PIECE_BYTES))
            .map(id)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::authorities::{AuthorityLog, standing};
    use model::lens::LensVersion;

    const AGENT: AgentId = AgentId([7; 32]);

    fn appointment(prefix: &str) -> PrefixAppointment {
        PrefixAppointment {
            agent: AGENT,
            prefix: SubjectPrefix::parse(prefix).unwrap(),
        }
    }

    fn curates(log: &AuthorityLog, subject: &str) -> bool {
        let standing = standing(log.until(Stamp::MAX));
        assert!(standing.tiers.is_empty() && standing.curators.is_empty());
        standing.on(&[subject]).curators.contains(&AGENT)
    }

    #[test]
    fn an_appointment_counts_under_its_prefix_from_its_last_ruling_until_it_is_dismissed() {
        for prefix in ["hr://team-a".to_owned(), "é".repeat(512)] {
            let mut log = AuthorityLog::inherited(&[TimedRuling::founded_lenses()]).unwrap();
            let appointed = appointment(&prefix);
            for _ in 0..2 {
                for ruling in appointed.rulings() {
                    assert!(!curates(&log, &prefix));
                    log.rule(ruling, Stamp::ZERO).unwrap();
                }
                assert!(curates(&log, &prefix) && curates(&log, &format!("{prefix}/ada")));
                assert!(!curates(&log, &format!("{prefix}b")) && !curates(&log, "hr://"));
                log.rule(appointed.dismissal().unwrap(), Stamp::ZERO)
                    .unwrap();
            }
            assert!(!curates(&log, &prefix));
        }
    }

    #[test]
    fn an_appointment_waits_while_an_earlier_release_answers_and_its_ids_are_frozen() {
        let mut log = AuthorityLog::default();
        let rulings = appointment("a://").rulings();
        for ruling in &rulings {
            log.rule(*ruling, Stamp::ZERO).unwrap();
        }
        assert!(!curates(&log, "a://x"));
        let upgrade = AuthorityRuling::lens_version(LensVersion::V5);
        log.rule(upgrade, Stamp::ZERO).unwrap();
        assert!(curates(&log, "a://x"));
        let hash = blake3::hash(&[[7; 32].as_slice(), b"a://"].concat());
        let piece = b"\x02\x07\x07a://\0\0\0\0\0\0\0\0\0";
        let last = [b"stemedb@".as_slice(), &hash.as_bytes()[..8], piece].concat();
        let last = AgentId(last.try_into().unwrap());
        assert_eq!(
            (rulings.len(), rulings[0]),
            (3, AuthorityRuling::Grant(last, SourceClass::Anecdotal))
        );
    }
}
