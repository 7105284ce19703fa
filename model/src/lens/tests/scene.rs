//! A notation for tests: one line for each claim or fact of its context, and answers in words.
//!
//! `a@10 ann+bob blue 0.9 expert rejected parent=b source=s epoch=e valid=5..9 received=20`: the
//! claim whose id is all `a`, dated 10 ms and (unless told otherwise) received then. A value is
//! `true`, `false`, a number, `>subject` or else a text. The fields after the confidence may be
//! left out, in any order; the class is `community` then, the lifecycle `approved`. Others
//! are `position=0`, `order=any` and `written=5:lb`. A `~` in a text is a space.
//!
//! Lines about other things begin with what they are: `retraction r of a by ann`,
//! `quarantine q of a by cat`,
//! `source s is expert`, `source s is expert at who.int`, `source s is expert withdrawn by r`,
//! `many values`, `unit kg` (that of the predicate; `unit=kg` is that of a claim),
//! `epoch e superseded by f`, `version 6`, `tolerance 1%`, `exact`, `median`, `alias a of b`,
//! `curator cat`, `tier of ann is expert`, `tiers closed`, `trust in ann is 0.9`,
//! `votes on a are -1.5 of 3`.

use crate::comparison::{Quantity, Tolerance};
use crate::id::{AgentId, ArchivedAgentId, RecordId};
use crate::lens::*;
use crate::record::{Confidence, Lifecycle, SourceClass, Validity};
use crate::time::{Stamp, Timestamp, ValidTime};
use expect_test::Expect;
use std::fmt::Write;

/// The claims on one question, with their context.
#[derive(Clone, Debug, Default)]
pub(super) struct LensScene {
    pub owned: Vec<OwnedClaim>,
    pub context: LensContext,
}

/// A claim that owns what [`StoredClaim`] borrows.
#[derive(Clone, Debug)]
pub(super) struct OwnedClaim {
    pub name: char,
    pub subject: String,
    pub authors: Vec<ArchivedAgentId>,
    pub timestamp: u64,
    pub received_at: u64,
    pub value: String,
    pub unit: String,
    pub written: Option<(f64, String)>,
    pub position: Option<u64>,
    pub is_of_a_set: bool,
    pub confidence: u32,
    pub source_class: SourceClass,
    pub lifecycle: Lifecycle,
    pub parent: Option<char>,
    pub source: Option<char>,
    pub epoch: Option<char>,
    pub validity: Validity,
}

pub(super) fn id(name: char) -> RecordId {
    RecordId([u8::try_from(name).unwrap(); 32])
}

pub(super) fn agent(name: &str) -> ArchivedAgentId {
    let mut bytes = [0; 32];
    bytes[..name.len()].copy_from_slice(name.as_bytes());
    ArchivedAgentId(bytes)
}

fn moment(text: &str) -> Option<ValidTime> {
    (!text.is_empty()).then(|| ValidTime::from_ms(text.parse().unwrap()).unwrap())
}

impl OwnedClaim {
    fn parse(line: &str) -> Self {
        let words: Vec<_> = line.split_whitespace().collect();
        let [named, authors, value, confidence, options @ ..] = words.as_slice() else {
            panic!("{line}")
        };
        let (name, time) = named.split_once('@').unwrap();
        let mut owned = Self {
            name: name.chars().next().unwrap(),
            subject: String::new(),
            authors: authors.split('+').map(agent).collect(),
            timestamp: time.parse().unwrap(),
            received_at: time.parse().unwrap(),
            value: value.replace('~', " "),
            unit: String::new(),
            written: None,
            position: None,
            is_of_a_set: false,
            confidence: Confidence::new(confidence.parse().unwrap())
                .unwrap()
                .millionths()
                .unsigned_abs(),
            source_class: SourceClass::Community,
            lifecycle: Lifecycle::Approved,
            parent: None,
            source: None,
            epoch: None,
            validity: Validity::default(),
        };
        options.iter().for_each(|option| owned.option(option));
        owned
    }

    fn option(&mut self, option: &str) {
        match option.split_once('=') {
            Some(("row", subject)) => subject.clone_into(&mut self.subject),
            Some(("unit", unit)) => unit.clone_into(&mut self.unit),
            Some(("written", written)) => {
                let (number, unit) = written.split_once(':').unwrap();
                self.written = Some((number.parse().unwrap(), unit.to_owned()));
            }
            Some(("position", position)) => self.position = position.parse().ok(),
            Some(("order", "any")) => self.is_of_a_set = true,
            Some(("parent", name)) => self.parent = name.chars().next(),
            Some(("source", name)) => self.source = name.chars().next(),
            Some(("epoch", name)) => self.epoch = name.chars().next(),
            Some(("received", time)) => self.received_at = time.parse().unwrap(),
            Some(("valid", range)) => {
                let (from, to) = range.split_once("..").unwrap();
                self.validity = Validity::new(moment(from), moment(to)).unwrap();
            }
            _ => match SourceClass::from_word(option) {
                Some(class) => self.source_class = class,
                None => self.lifecycle = Lifecycle::from_word(option).expect(option),
            },
        }
    }

    pub(super) fn claim(&self) -> StoredClaim<'_> {
        StoredClaim {
            end: None,
            id: id(self.name),
            received_at: Stamp::new(self.received_at, 0).unwrap(),
            subject: &self.subject,
            authors: &self.authors,
            timestamp: Timestamp::from_ms(self.timestamp).unwrap(),
            value: match self.value.as_str() {
                "true" => ClaimValue::Boolean(true),
                "false" => ClaimValue::Boolean(false),
                text => match (text.strip_prefix('>'), text.parse()) {
                    (Some(subject), _) => ClaimValue::Reference(subject),
                    (None, Ok(number)) => ClaimValue::Number(number),
                    (None, Err(_)) => ClaimValue::Text(text),
                },
            },
            unit: &self.unit,
            written: self.written.as_ref().map(|(number, unit)| Quantity {
                value: ClaimValue::Number(*number),
                unit,
            }),
            position: self.position,
            added: None,
            restated_at: Stamp::ZERO,
            linked_signers: None,
            is_of_a_set: self.is_of_a_set,
            marks: crate::record::ClaimMarks::default(),
            confidence: self.confidence,
            source_class: self.source_class,
            lifecycle: self.lifecycle,
            parent: self.parent.map(id),
            source: self.source.map(id),
            epoch: self.epoch.map(id),
            validity: self.validity,
        }
    }
}

fn named(name: &str) -> RecordId {
    id(name.chars().next().unwrap())
}

#[expect(clippy::cast_possible_truncation, reason = "scenes tell small numbers")]
fn millionths(number: &str) -> i64 {
    (number.parse::<f64>().unwrap() * 1e6).round() as i64
}

impl LensScene {
    pub(super) fn parse(lines: &str) -> Self {
        let mut scene = Self::default();
        lines
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty())
            .for_each(|line| scene.line(line));
        scene
    }

    fn line(&mut self, line: &str) {
        let class = |word: &str| SourceClass::from_word(word).expect(line);
        let agent = |name: &str| AgentId::from(&agent(name));
        let context = &mut self.context;
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [
                what @ ("retraction" | "quarantine"),
                by,
                "of",
                target,
                "by",
                signer,
            ] => {
                context.retractions.push(ClaimRetraction {
                    target: named(target),
                    by: named(by),
                    signers: vec![agent(signer)],
                    received_at: Stamp::ZERO,
                    is_quarantine: what == "quarantine",
                });
            }
            ["source", name, "is", word, ref rest @ ..] => {
                let (withdrawn_by, url) = match rest {
                    [] => (None, ""),
                    ["at", url] => (None, *url),
                    ["withdrawn", "by", by] => (Some(named(by)), ""),
                    _ => panic!("{line}"),
                };
                let source = KnownSource {
                    class: class(word),
                    identity: SourceIdentity::of(&named(name), url, ""),
                    withdrawn_by,
                };
                context.sources.insert(named(name), source);
            }
            ["unit", unit] => unit.clone_into(&mut context.unit),
            ["version", "6"] => context.standing.lenses.version = LensVersion::V6,
            ["tolerance", word] => context.policy.comparison.tolerance = Tolerance::from_word(word),
            ["exact"] => context.policy.comparison.exact = true,
            ["median"] => context.policy.takes_median = true,
            ["alias", from, "of", to] => context
                .referents
                .extend([from, to].map(|name| (name.into(), to.into()))),
            ["many", "values"] => context.cardinality = Cardinality::Many,
            ["epoch", name, "superseded", "by", by] => {
                context.superseded_epochs.insert(named(name), named(by));
            }
            ["curator", name] => {
                context.standing.curators.insert(agent(name));
            }
            ["block", name, "after", ms] => {
                let until = Stamp::end_of_ms(ms.parse().unwrap());
                let admission = &mut context.standing.admission;
                admission.blocked.insert(agent(name), until);
            }
            ["admit", name] => {
                context.standing.admission.is_closed = true;
                context.standing.admission.admitted.insert(agent(name));
            }
            ["tier", "of", name, "is", word] => {
                context.standing.tiers.insert(agent(name), class(word));
            }
            ["tiers", "closed"] => context.standing.tiers_open = false,
            ["trust", "in", name, "is", number] => {
                context
                    .trust
                    .insert(agent(name), millionths(number).unsigned_abs());
            }
            ["votes", "on", name, "are", sum, "of", voters] => {
                let poll = VotePoll {
                    weight: millionths(sum),
                    voters: voters.parse().unwrap(),
                };
                context.polls.insert(named(name), poll);
            }
            _ => self.owned.push(OwnedClaim::parse(line)),
        }
    }

    pub(super) fn resolve(&self, lens: impl Into<Lens>, terms: &LensTerms) -> Resolution {
        let claims: Vec<_> = self.owned.iter().map(OwnedClaim::claim).collect();
        resolve(lens.into(), &claims, terms, &self.context)
    }

    pub(super) fn answer(&self, lens: impl Into<Lens>, terms: &LensTerms) -> String {
        show(&self.resolve(lens, terms), &self.owned)
    }
}

/// Asserts the answer of `lens` for the scene described by `lines`, as of the latest stamp.
pub(super) fn check(lens: impl Into<Lens>, lines: &str, expected: Expect) {
    check_under(LensTerms::at(Stamp::MAX), lens, lines, expected);
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "a case is written where it is checked"
)]
pub(super) fn check_under(terms: LensTerms, lens: impl Into<Lens>, lines: &str, expected: Expect) {
    expected.assert_eq(&LensScene::parse(lines).answer(lens, &terms));
}

/// Formats an answer with claim names instead of indices, so that it does not depend on input
/// order.
pub(super) fn show(resolution: &Resolution, owned: &[OwnedClaim]) -> String {
    let mut out = String::new();
    let ranked = |ranked: &RankedClaim| {
        format!(
            "{} {} {}",
            owned[ranked.claim].name,
            ranked.weight,
            resolution.appraisals[ranked.claim].tier.as_str()
        )
    };
    match &resolution.outcome {
        LensOutcome::All(claims) => writeln!(out, "all: {}", names(claims, owned)).unwrap(),
        LensOutcome::Decision(None) => writeln!(out, "nothing").unwrap(),
        LensOutcome::Decision(Some(decision)) => show_decision(decision, ranked, "", &mut out),
        LensOutcome::Conflict(conflict) => show_conflict(conflict, owned, "", &mut out),
        LensOutcome::Layers(layers) => {
            for layer in &layers.tiers {
                writeln!(out, "{}", layer.tier.as_str()).unwrap();
                show_decision(&layer.decision, ranked, "  ", &mut out);
                show_conflict(&layer.conflict, owned, "  ", &mut out);
            }
            writeln!(
                out,
                "overall {}",
                names(
                    layers.overall().map(|decision| &decision.winner.claim),
                    owned
                )
            )
            .unwrap();
            show_conflict(&layers.cross_tier, owned, "", &mut out);
        }
        LensOutcome::Constraints(rows) => {
            for row in rows {
                let value = &owned[row.claims[0].claim].value;
                let claims = row.claims.iter().map(ranked);
                let claims = claims.collect::<Vec<_>>().join(", ");
                let authors = agents(&row.authors);
                writeln!(out, "- {value}: {claims} by {authors}").unwrap();
            }
        }
    }
    for excluded in &resolution.excluded {
        let reason = match excluded.reason {
            ExclusionReason::Retracted(by) => format!("retracted by {}", name(by)),
            ExclusionReason::Quarantined(by) => format!("set aside by {}", name(by)),
            ExclusionReason::SourceWithdrawn { source, by } => {
                format!("source {} withdrawn by {}", name(source), name(by))
            }
            ExclusionReason::Superseded(by) => format!("superseded by {}", name(by)),
            ExclusionReason::SupersededEpoch { epoch, by } => {
                format!("epoch {} superseded by {}", name(epoch), name(by))
            }
            ExclusionReason::Inactive(lifecycle) => lifecycle.as_str().to_owned(),
            ExclusionReason::Blocked => "blocked".to_owned(),
            ExclusionReason::NotAdmitted => "not admitted".to_owned(),
            ExclusionReason::Dropped => "dropped".to_owned(),
            ExclusionReason::Lapsed => "lapsed".to_owned(),
            ExclusionReason::NotCurator => "not_curator".to_owned(),
            ExclusionReason::NotValid => "not valid".to_owned(),
            ExclusionReason::Outdated(by) => format!("outdated by {}", name(by)),
            ExclusionReason::Repeated => "repeated".to_owned(),
        };
        writeln!(out, "not {}: {reason}", owned[excluded.claim].name).unwrap();
    }
    out
}

fn name(id: RecordId) -> char {
    char::from(id.0[0])
}

fn agents(agents: &[AgentId]) -> String {
    let name = |agent: &AgentId| {
        String::from_utf8(agent.0.iter().copied().take_while(|b| *b > 0).collect()).unwrap()
    };
    agents.iter().map(name).collect::<Vec<_>>().join(" ")
}

fn names<'n>(claims: impl IntoIterator<Item = &'n usize>, owned: &[OwnedClaim]) -> String {
    let names: Vec<_> = claims
        .into_iter()
        .map(|at| owned[*at].name.to_string())
        .collect();
    if names.is_empty() {
        "nobody".to_owned()
    } else {
        names.join(" ")
    }
}

fn show_decision(
    decision: &WinningClaim,
    ranked: impl Fn(&RankedClaim) -> String,
    indent: &str,
    out: &mut String,
) {
    let confidence = decision.confidence;
    let reason = decision.reason.as_str();
    writeln!(
        out,
        "{indent}{} with {confidence}: {reason}",
        ranked(&decision.winner)
    )
    .unwrap();
    for beside in &decision.beside {
        writeln!(out, "{indent}and {}", ranked(beside)).unwrap();
    }
    for runner_up in &decision.runners_up {
        writeln!(out, "{indent}then {}", ranked(runner_up)).unwrap();
    }
}

fn show_conflict(conflict: &LensConflict, owned: &[OwnedClaim], indent: &str, out: &mut String) {
    let or_none =
        |number: Option<u64>| number.map_or("none".to_owned(), |number| number.to_string());
    writeln!(
        out,
        "{indent}{} {}",
        conflict.verdict.as_str(),
        or_none(conflict.score)
    )
    .unwrap();
    for position in &conflict.values {
        let value = &owned[position.claims[0]].value;
        let claims = names(&position.claims, owned);
        let authors = agents(&position.authors);
        let weight = position.weight;
        let share = or_none(position.share);
        writeln!(
            out,
            "{indent}- {value}: {claims} by {authors}, {weight} is {share}"
        )
        .unwrap();
    }
}
