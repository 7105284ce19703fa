//! Runs acts as a client would, and checks the result through a lens.

mod cases;
mod effects;
mod ending;
mod forgeries;
mod laws;
mod sets;
mod undated;

use super::records::claim_id;
use super::*;
use crate::acceptance::sign;
use crate::lens::{
    self, Cardinality, ClaimRetraction, DECISION_META_KEY, LensContext, LensOutcome, LensTerms,
    Rule, StoredClaim,
};
use crate::record::{ArchivedStoredBody, FiniteNumber, StoredBody, Text, Validity};
use crate::{Assertion, RecordId, Stamp, ValidTime};
use ed25519_dalek::SigningKey;
use rkyv::rancor::Error;

/// Tests count years from 1970, and act in the year 50, all in one millisecond.
const YEAR_MS: i64 = 365 * 86_400_000;
const NOW_MS: u64 = 50 * YEAR_MS.unsigned_abs();
const AGENTS: u8 = 5;

/// The records on one question. Agent 1 is a curator.
#[derive(Clone)]
struct ActScene {
    archives: Vec<(RecordId, rkyv::util::AlignedVec)>,
    context: LensContext,
    format: u16,
    room_bytes: usize,
    acts: u64,
}

fn key(agent: u8) -> SigningKey {
    SigningKey::from_bytes(&[agent; 32])
}

fn agent(number: u8) -> AgentId {
    AgentId(key(number).verifying_key().to_bytes())
}

fn years(from: i64, to: i64) -> Validity {
    Validity::new(
        ValidTime::from_ms(from * YEAR_MS),
        ValidTime::from_ms(to * YEAR_MS),
    )
    .unwrap()
}

/// Parses an act such as `correct Rome 5:kg @20`. A period is `@all`, a year, or `@20-23` (end
/// exclusive). `by2` selects agent 2 instead of agent 1, and `released` a client without marks.
fn act(line: &str) -> Act {
    let mut words = line.split_whitespace();
    let kind = ActKind::from_word(words.next().unwrap()).unwrap();
    let mut act = Act {
        kind,
        agent: agent(
            (2..=AGENTS)
                .find(|it| line.contains(&format!("by{it}")))
                .unwrap_or(1),
        ),
        now: Timestamp::from_ms(NOW_MS).unwrap(),
        timestamp: None,
        subject: Subject::new("a://b").unwrap(),
        predicate: Predicate::new("is").ok(),
        follows_aliases: true,
        values: Vec::new(),
        is_list: false,
        adopts: line.contains("adopting"),
        accepts_marks: !line.contains("released"),
        period: ActPeriod::Unnamed,
        reason: (kind == ActKind::Decide).then(|| Brief::new("so").unwrap()),
        confidence: None,
        source_class: None,
        lifecycle: None,
    };
    for word in
        words.filter(|word| !word.starts_with("by") && !["adopting", "released"].contains(word))
    {
        match word.strip_prefix('@') {
            Some("all") => act.period = ActPeriod::Exact(NamedPeriod::default()),
            Some(name) => {
                let ends: Vec<i64> = name.split('-').map(|it| it.parse().unwrap()).collect();
                let calendar = Some(years(ends[0], *ends.get(1).unwrap_or(&(ends[0] + 1))));
                act.period = ActPeriod::Named {
                    name: name.to_owned(),
                    calendar,
                };
            }
            None => {
                let mut parts = word.split(':');
                let value = parts.next().unwrap();
                let object = match value.parse() {
                    Ok(number) => Object::Number(FiniteNumber::new(number).unwrap()),
                    Err(_) if value.contains('/') => {
                        Object::Reference(Subject::new(value).unwrap())
                    }
                    Err(_) => Object::Text(Text::new(value.trim_matches('"')).unwrap()),
                };
                act.values.push(ActValue {
                    object,
                    unit: parts.next().map(str::to_owned),
                });
            }
        }
    }
    act
}

impl ActScene {
    /// Builds a scene by running the semicolon-separated acts in `lines`, in format version 3.
    fn after(cardinality: Cardinality, lines: &str) -> Self {
        Self::in_format(3, cardinality, lines)
    }

    fn marked(lines: &str) -> Self {
        Self::in_format(lens::ENDS_SINCE, Cardinality::One, lines)
    }

    /// Acts that are joined by `|` are concurrent: none sees the records of the others.
    fn in_format(format: u16, cardinality: Cardinality, lines: &str) -> Self {
        let mut context = LensContext {
            cardinality,
            ..LensContext::default()
        };
        context.standing.curators.insert(agent(1));
        if format >= ClaimMarks::SINCE {
            context.standing.lenses.version = lens::LensVersion::V7;
        }
        let mut scene = Self {
            format,
            archives: Vec::new(),
            context,
            room_bytes: usize::MAX,
            acts: 0,
        };
        for line in lines.split_terminator(';') {
            if line.contains('|') {
                let drafts =
                    Vec::from_iter(line.split('|').map(|it| scene.draft(&act(it)).unwrap()));
                drafts.iter().for_each(|draft| scene.store(draft));
            } else {
                scene.run(act(line)).unwrap();
            }
        }
        scene
    }

    /// Carries out an act in as many rounds as it takes, and returns the last effect.
    fn run(&mut self, mut act: Act) -> Result<ActEffect, ActRefusal> {
        self.acts += 1;
        // An end also matters to other agents' claims, by the order of their timestamps.
        let has_ends = || self.claims().0.iter().any(StoredClaim::is_end);
        if matches!(act.kind, ActKind::Add | ActKind::End) || has_ends() {
            act.now = Timestamp::from_ms(NOW_MS + self.acts).unwrap();
        }
        loop {
            let draft = self.draft(&act)?;
            act.verify(&draft, &OtherNames::default()).unwrap();
            self.store(&draft);
            if !draft.is_cut {
                return Ok(draft.effect);
            }
        }
    }

    fn draft(&self, act: &Act) -> Result<ActDraft, ActRefusal> {
        self.ask(|question| act.draft(question))
    }

    fn ask<T>(&self, ask: impl FnOnce(&ActQuestion<'_>) -> T) -> T {
        let (claims, archives) = self.claims();
        ask(&ActQuestion {
            claims: &claims,
            archives: &archives,
            context: &self.context,
            as_of: Stamp::end_of_ms(NOW_MS),
            format: self.format,
            room_bytes: self.room_bytes,
        })
    }

    fn store(&mut self, draft: &ActDraft) {
        for DraftedClaim { claim, .. } in &draft.claims {
            let id = claim_id(claim);
            let author = (1..=AGENTS)
                .find(|it| claim.authors.as_slice() == [agent(*it)])
                .unwrap();
            let record = sign(claim.clone().into(), &[key(author)]).unwrap();
            let stored = StoredBody {
                body: claim.clone(),
                signatures: record.envelope().signatures().to_vec(),
            };
            self.archives.retain(|(other, _)| *other != id);
            self.archives
                .push((id, rkyv::to_bytes::<Error>(&stored).unwrap()));
            self.context
                .decisions
                .extend(claim.meta.get(DECISION_META_KEY).map(|_| id));
        }
        for DraftedRetraction { retraction, .. } in &draft.retractions {
            self.context.retractions.push(ClaimRetraction {
                target: retraction.target,
                by: RecordId(retraction.target.0.map(|byte| !byte)),
                signers: retraction.authors.as_slice().to_vec(),
                received_at: Stamp::ZERO,
                is_quarantine: false,
            });
        }
    }

    fn claims(&self) -> (Vec<StoredClaim<'_>>, Vec<&ArchivedStoredBody<Assertion>>) {
        let claims = self.archives.iter().zip(1..).map(|((id, bytes), number)| {
            let archive = rkyv::access::<ArchivedStoredBody<Assertion>, Error>(bytes).unwrap();
            let received_at = Stamp::from_bits(Stamp::end_of_ms(NOW_MS - 1).to_bits() + number);
            (StoredClaim::of(*id, received_at, archive), archive)
        });
        let (mut claims, archives): (Vec<_>, _) = claims.unzip();
        lens::apply_ends(&mut claims, &self.context, Stamp::end_of_ms(NOW_MS));
        (claims, archives)
    }

    fn resolved(&self, rule: Rule, year: i64) -> lens::Resolution {
        let terms = LensTerms {
            valid_at: ValidTime::from_ms(year * YEAR_MS),
            ..LensTerms::at(Stamp::end_of_ms(NOW_MS))
        };
        lens::resolve(rule.into(), &self.claims().0, &terms, &self.context)
    }

    /// Formats the values that hold in `year`, in their order.
    fn held(&self, rule: Rule, year: i64) -> String {
        let (claims, _) = self.claims();
        let held = self.resolved(rule, year).held().into_iter();
        Vec::from_iter(held.map(|at| claims[at].value.typed() + claims[at].unit)).join(" ")
    }

    /// Formats an agent's values that count in `year`, marking decisions with `!`.
    fn said(&self, by: u8, year: i64) -> String {
        let (claims, _) = self.claims();
        let LensOutcome::All(counting) = self.resolved(Rule::None, year).outcome else {
            unreachable!("the lens `none` lists its candidates");
        };
        let author = agent(by);
        let mut own: Vec<_> = counting.iter().map(|at| claims[*at]).collect();
        own.retain(|claim| AgentId::from(&claim.authors[0]) == author);
        own.sort_by_key(|claim| (claim.timestamp, claim.list_order()));
        let shown = own.iter().map(|claim| {
            let mark = if self.context.decisions.contains(&claim.id) {
                "!"
            } else {
                ""
            };
            format!("{}{}{mark}", claim.value.typed(), claim.unit)
        });
        shown.collect::<Vec<_>>().join(" ")
    }
}
