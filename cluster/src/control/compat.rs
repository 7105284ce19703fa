//! How formats 1 and 2 keep a [`RuledSetting`]: as grants of a tier to **reserved ids**.
//!
//! Nobody has the private key of such an id, so a release that does not know the id stores the
//! grant without any effect on answers. Rulings are never rewritten, so every release must read
//! this encoding. `docs/internals/formats.md` lists the ids; no other module knows them.
//!
//! It is written only until version 3 is active. The code that writes it may go once no release
//! that the upgrade guide names can run below that version.

use super::{AuthorityRuling, PrefixAppointment, RuledSetting, TimedRuling};
use crate::zones::{AckPolicy, Durability};
use model::lens::{Lens, LensVersion, Rule};
use model::record::SourceClass;
use model::{AgentId, SharedSet, Stamp, SubjectPrefix};

const LENSES: &[u8] = b"stemedb lens setting";
const POLICY: &[u8] = b"stemedb write policy";
const APPOINTMENT: &[u8] = b"stemedb@";
/// A reserved agent id. Legacy formats record that lens version 5 is in force by granting it a
/// tier.
const VERSION_5: AgentId = AgentId(*b"stemedb lens settingv\x05\0\0\0\0\0\0\0\0\0\0");
/// The rules of default lenses, numbered from 1.
const RULES: [Rule; 7] = [
    Rule::Recency,
    Rule::Confidence,
    Rule::Consensus,
    Rule::VoteAwareConsensus,
    Rule::Authority,
    Rule::TrustAwareAuthority,
    Rule::Evidence,
];
/// The legacy encoding of each durability setting: a number in a reserved agent id, and the tier
/// granted to that id.
const DURABILITIES: [(Durability, u8, SourceClass); 4] = [
    (Durability::Nodes, 0, SourceClass::Anecdotal),
    (Durability::Zones, 1, SourceClass::Anecdotal),
    (Durability::Local, 2, SourceClass::Anecdotal),
    (Durability::PreferZones, 1, SourceClass::Community),
];
/// Legacy formats split a curator appointment into fragments, one per reserved agent id. These are
/// the offset of the fragment number in the id, and the size of the payload after it.
const NUMBER_AT: usize = 16;
const PIECE_BYTES: usize = 15;

/// Whether an id stands for a setting, and not for an agent.
pub(super) fn is_reserved(id: &AgentId) -> bool {
    [LENSES, POLICY, APPOINTMENT]
        .iter()
        .any(|beginning| id.0.starts_with(beginning))
}

/// The legacy encoding of a new cluster's initial settings ([`RuledSetting::founded`]). It is
/// recognised by its time of zero, which no later ruling can have.
pub(super) fn founded() -> TimedRuling {
    TimedRuling {
        at: Stamp::ZERO,
        ruling: grant(VERSION_5),
    }
}

/// Encodes a setting change as legacy rulings; `None` if it has no legacy encoding. `asked` makes
/// the id unique, so that an earlier value can be chosen again.
pub(super) fn write(change: &RuledSetting, asked: Stamp) -> Option<Vec<AuthorityRuling>> {
    let asked = asked.to_bits().to_be_bytes();
    let ruling = match change {
        RuledSetting::LensVersion(4) => AuthorityRuling::Revoke(VERSION_5),
        RuledSetting::LensVersion(5) => grant(VERSION_5),
        RuledSetting::LensVersion(_) => return None,
        RuledSetting::DefaultLens(lens) => {
            let (number, _) = (1..).zip(RULES).find(|(_, rule)| *rule == lens.rule)?;
            grant(id(&[
                LENSES,
                &[b'd', number, lens.epoch_aware.into(), 0],
                &asked,
            ]))
        }
        RuledSetting::AckPolicy(policy) => {
            let (_, number, tier) = DURABILITIES
                .into_iter()
                .find(|(it, ..)| *it == policy.durability)?;
            let lag = policy.zone_lag_max_s.to_be_bytes();
            AuthorityRuling::Grant(id(&[POLICY, &[number, policy.copies], &lag, &asked]), tier)
        }
        // Piece 0 is granted last, and is the only one that is ever revoked.
        RuledSetting::AppointFor(begun) => {
            return Some(pieces(begun).into_iter().rev().map(grant).collect());
        }
        RuledSetting::DismissFrom(ended) => AuthorityRuling::Revoke(*pieces(ended).first()?),
    };
    Some(vec![ruling])
}

/// Decodes setting changes from rulings of any format version, which must be fed in order.
#[derive(Clone, Debug, Default)]
pub(super) struct GrantReader {
    /// The reserved agent ids read so far that each encode a fragment of a curator appointment.
    pieces: SharedSet<AgentId>,
}

impl GrantReader {
    /// Returns the setting changes that the next ruling encodes; empty for a ruling on an agent.
    pub(super) fn read(&mut self, ruled: &TimedRuling) -> Vec<RuledSetting> {
        if let AuthorityRuling::Set(setting) = &ruled.ruling {
            return vec![setting.clone()];
        }
        if *ruled == founded() {
            return RuledSetting::founded(LensVersion::V5).into();
        }
        Vec::from_iter(self.change(&ruled.ruling))
    }

    fn change(&mut self, ruling: &AuthorityRuling) -> Option<RuledSetting> {
        if let AuthorityRuling::Revoke(id) = *ruling {
            let version = (id == VERSION_5).then_some(RuledSetting::LensVersion(4));
            return version.or_else(|| self.appointment(id).map(RuledSetting::DismissFrom));
        }
        let AuthorityRuling::Grant(id, tier) = *ruling else {
            return None;
        };
        match id.0.split_at(LENSES.len()) {
            _ if *ruling == grant(VERSION_5) => Some(RuledSetting::LensVersion(5)),
            (LENSES, &[b'd', number, epoch_aware, ..]) => Some(RuledSetting::DefaultLens(Lens {
                rule: *RULES.get(usize::from(number.checked_sub(1)?))?,
                epoch_aware: epoch_aware == 1,
            })),
            (POLICY, &[number, copies, high, low, ..]) => {
                let (durability, ..) = DURABILITIES
                    .into_iter()
                    .find(|it| (it.1, it.2) == (number, tier))?;
                let zone_lag_max_s = u16::from_be_bytes([high, low]);
                Some(RuledSetting::AckPolicy(AckPolicy {
                    durability,
                    copies,
                    zone_lag_max_s,
                }))
            }
            _ => self.appointment(id).map(RuledSetting::AppointFor),
        }
    }

    /// Collects one fragment of a curator appointment, which legacy formats split across reserved
    /// agent ids. Returns the decoded appointment if this is fragment 0 and none is missing.
    fn appointment(&mut self, piece: AgentId) -> Option<PrefixAppointment> {
        piece.0.strip_prefix(APPOINTMENT)?;
        self.pieces.insert(piece);
        let (name, [0, ..]) = piece.0.split_at(NUMBER_AT) else {
            return None;
        };
        let ids = self.pieces.range(piece..).copied();
        let ids: Vec<_> = ids.take_while(|id| id.0.starts_with(name)).collect();
        let text: Vec<_> = ids
            .iter()
            .flat_map(|id| id.0.into_iter().skip(NUMBER_AT + 1))
            .collect();
        let (agent, prefix) = text.split_first_chunk()?;
        let prefix = str::from_utf8(prefix).ok()?.trim_end_matches('\0');
        let read = PrefixAppointment {
            agent: AgentId(*agent),
            prefix: SubjectPrefix::parse(prefix)?,
        };
        (pieces(&read) == ids).then_some(read)
    }
}

fn pieces(appointment: &PrefixAppointment) -> Vec<AgentId> {
    let text = [&appointment.agent.0, appointment.prefix.as_str().as_bytes()].concat();
    let hash = blake3::hash(&text);
    let (name, _) = hash.as_bytes().split_at(NUMBER_AT - APPOINTMENT.len());
    let numbered = (0..=u8::MAX).zip(text.chunks(PIECE_BYTES));
    numbered
        .map(|(number, piece)| id(&[APPOINTMENT, name, &[number], piece]))
        .collect()
}

/// Concatenates `parts` into an id, padded with zeros.
fn id(parts: &[&[u8]]) -> AgentId {
    let mut bytes = parts.iter().copied().flatten();
    AgentId(std::array::from_fn(|_| bytes.next().copied().unwrap_or(0)))
}

fn grant(id: AgentId) -> AuthorityRuling {
    AuthorityRuling::Grant(id, SourceClass::Anecdotal)
}

#[test]
fn the_reserved_ids_are_frozen() {
    let lens = Lens::from_word("epoch_aware:evidence").unwrap();
    let policy = AckPolicy {
        durability: Durability::Local,
        copies: 3,
        zone_lag_max_s: 300,
    };
    let appointment = PrefixAppointment {
        agent: AgentId([7; 32]),
        prefix: SubjectPrefix::parse("a://").unwrap(),
    };
    let hash = blake3::hash(&[[7; 32].as_slice(), b"a://"].concat());
    for (change, first) in [
        (
            RuledSetting::DefaultLens(lens),
            id(&[b"stemedb lens settingd\x07\x01\0\0\0\0\0\0\0\x01\x02"]),
        ),
        (
            RuledSetting::AckPolicy(policy),
            id(&[b"stemedb write policy\x02\x03\x01\x2c\0\0\0\0\0\0\x01\x02"]),
        ),
        (
            RuledSetting::AppointFor(appointment),
            id(&[b"stemedb@", &hash.as_bytes()[..8], b"\x02\x07\x07a://"]),
        ),
    ] {
        assert_eq!(
            write(&change, Stamp::from_bits(0x102)).unwrap()[0],
            grant(first)
        );
    }
}
