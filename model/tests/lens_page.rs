//! Checks `docs/reference/lenses.md`: resolves the page's claims and compares the results with its
//! tables.

use model::id::{AgentId, ArchivedAgentId, RecordId};
use model::lens::*;
use model::record::{Lifecycle, SourceClass, Validity};
use model::time::{Stamp, Timestamp};

const PAGE: &str = include_str!("../../docs/reference/lenses.md");
const NOW_MS: u64 = 1_785_000_000_000;
const DAY_MS: u64 = 86_400_000;

/// The cells of each row of the table whose first line starts with `header`.
fn table(header: &str) -> Vec<Vec<&'static str>> {
    let lines = PAGE
        .lines()
        .skip_while(|line| !line.starts_with(header))
        .skip(2);
    let rows = lines.take_while(|line| line.starts_with('|'));
    rows.map(|row| row.trim_matches('|').split('|').map(str::trim).collect())
        .collect()
}

/// Asserts that the page contains `rows`, ignoring line breaks.
fn check(what: &str, rows: &[String]) {
    let is_said = PAGE.replace('\n', " ").contains(&rows.join(" "));
    assert!(
        is_said,
        "docs/reference/lenses.md should say of {what}:\n{}",
        rows.join("\n")
    );
}

/// A number of the page in millionths.
#[expect(
    clippy::cast_possible_truncation,
    reason = "the page has small numbers"
)]
fn millionths(text: &str) -> i64 {
    (text.parse::<f64>().unwrap() * 1e6).round() as i64
}

/// Millionths as the interface prints them.
fn decimal(millionths: u64) -> String {
    let digits = format!("{}.{:06}", millionths / 1_000_000, millionths % 1_000_000);
    digits
        .trim_end_matches('0')
        .trim_end_matches('.')
        .to_owned()
}

/// A row of the table of claims, with its authors as a claim borrows them.
struct ClaimRow {
    cells: Vec<&'static str>,
    author: [ArchivedAgentId; 1],
}

impl ClaimRow {
    fn new(cells: Vec<&'static str>) -> Self {
        let mut name = [0; 32];
        name[..cells[1].len()].copy_from_slice(cells[1].as_bytes());
        Self {
            cells,
            author: [ArchivedAgentId(name)],
        }
    }

    fn agent(&self) -> AgentId {
        AgentId::from(&self.author[0])
    }

    fn id(&self) -> RecordId {
        RecordId([self.cells[0].as_bytes()[0]; 32])
    }

    fn claim(&self) -> StoredClaim<'_> {
        let made = NOW_MS - self.cells[7].parse::<u64>().unwrap() * DAY_MS;
        StoredClaim {
            end: None,
            id: self.id(),
            received_at: Stamp::end_of_ms(made),
            authors: &self.author,
            timestamp: Timestamp::from_ms(made).unwrap(),
            value: ClaimValue::Text(self.cells[2]),
            unit: "",
            written: None,
            position: None,
            added: None,
            subject: "",
            restated_at: Stamp::ZERO,
            linked_signers: None,
            is_of_a_set: false,
            marks: model::record::ClaimMarks::default(),
            confidence: u32::try_from(millionths(self.cells[3])).unwrap(),
            source_class: SourceClass::from_word(self.cells[4]).unwrap(),
            lifecycle: Lifecycle::Approved,
            parent: None,
            source: self.cells[10]
                .bytes()
                .next()
                .map(|name| RecordId([name; 32])),
            epoch: None,
            validity: Validity::default(),
        }
    }
}

/// Builds the lens context that the page describes.
fn context(rows: &[ClaimRow]) -> LensContext {
    let granted = |row: &ClaimRow| Some((row.agent(), SourceClass::from_word(row.cells[5])?));
    let poll = |row: &ClaimRow| {
        let (weight, voters) = row.cells[9].split_once(" of ")?;
        Some((
            row.id(),
            VotePoll {
                weight: millionths(weight),
                voters: voters.parse().unwrap(),
            },
        ))
    };
    LensContext {
        standing: AuthorStanding {
            tiers: rows.iter().filter_map(granted).collect(),
            tiers_open: false,
            ..AuthorStanding::default()
        },
        trust: rows
            .iter()
            .map(|row| (row.agent(), millionths(row.cells[8]).unsigned_abs()))
            .collect(),
        polls: rows.iter().filter_map(poll).collect(),
        ..LensContext::default()
    }
}

#[test]
fn the_page_lists_every_lens() {
    let listed: Vec<_> = table("| `lens=` |")
        .iter()
        .map(|row| row[0].trim_matches('`'))
        .collect();
    assert_eq!(
        listed,
        Rule::ALL
            .iter()
            .map(|rule| rule.as_str())
            .collect::<Vec<_>>()
    );
}

#[test]
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "two rules compare other things than millionths"
)]
fn the_example_comes_out_as_the_page_says() {
    let rows: Vec<_> = table("| claim | author |")
        .into_iter()
        .map(ClaimRow::new)
        .collect();
    let claims: Vec<_> = rows.iter().map(ClaimRow::claim).collect();
    let context = context(&rows);
    let terms = LensTerms::at(Stamp::end_of_ms(NOW_MS));
    let fading = LensTerms {
        half_life: HalfLife::Class,
        ..terms
    };
    let ask = |rule: Rule, terms| resolve(rule.into(), &claims, terms, &context);
    let name = |claim: usize| rows[claim].cells[0];
    let value = |claim: usize| rows[claim].cells[2];
    let names =
        |claims: &mut dyn Iterator<Item = usize>| claims.map(name).collect::<Vec<_>>().join(", ");
    let shown = |claim: usize| format!("{}: {}", name(claim), value(claim));
    let beside = |decision: &WinningClaim| {
        let others = decision.beside.iter();
        others
            .map(|other| shown(other.claim) + " ")
            .collect::<String>()
    };

    let all = ask(Rule::None, &terms);
    for (row, appraisal) in rows.iter().zip(all.appraisals) {
        assert_eq!(
            row.cells[6],
            appraisal.tier.as_str(),
            "claim {}",
            row.cells[0]
        );
    }
    assert_eq!(all.excluded.len(), 1);
    let ExclusionReason::Outdated(by) = all.excluded[0].reason else {
        panic!("an outdated claim")
    };
    let newer = rows.iter().find(|row| row.id() == by).unwrap();
    let outdated = name(all.excluded[0].claim);
    check(
        "what was said before",
        &[format!("{outdated} is `outdated` by {}", newer.cells[0])],
    );

    let mut decided = Vec::new();
    let asked = Rule::ALL.iter().map(|rule| (rule, &terms, "")).chain([(
        &Rule::Confidence,
        &fading,
        ", `half_life=class`",
    )]);
    for (rule, terms, more) in asked {
        let LensOutcome::Decision(Some(decision)) = ask(*rule, terms).outcome else {
            continue;
        };
        let weight = match rule {
            Rule::Recency => String::new(),
            Rule::Consensus => format!("{} ", decision.winner.weight),
            _ => decimal(decision.winner.weight) + " ",
        };
        let winner = decision.winner.claim;
        let confidence = decimal(decision.confidence);
        let reason = decision.reason.as_str();
        let rule = rule.as_str();
        let winner = shown(winner);
        let beside = beside(&decision);
        decided.push(format!(
            "| `{rule}`{more} | {winner} | {beside}| {weight}| {confidence} | `{reason}` |"
        ));
    }
    check("decisions", &decided);

    let LensOutcome::Conflict(conflict) = ask(Rule::Skeptic, &terms).outcome else {
        panic!("a conflict")
    };
    let position = |row: &HeldValue| {
        let weight = decimal(row.weight);
        let share = decimal(row.share.unwrap());
        format!(
            "| {} | {} | {weight} | {share} |",
            value(row.claims[0]),
            names(&mut row.claims.iter().copied())
        )
    };
    check(
        "`skeptic`",
        &conflict.values.iter().map(position).collect::<Vec<_>>(),
    );
    let score = |conflict: &LensConflict| {
        format!(
            "`{}`, {}",
            conflict.verdict.as_str(),
            decimal(conflict.score.unwrap())
        )
    };
    check("the conflict", &[score(&conflict)]);

    let LensOutcome::Layers(layers) = ask(Rule::Layered, &terms).outcome else {
        panic!("layers")
    };
    let layer = |layer: &TierAnswer| {
        let winner = layer.decision.winner;
        format!(
            "| {} | {} | {}| {} | {} |",
            layer.tier.as_str(),
            shown(winner.claim),
            beside(&layer.decision),
            decimal(winner.weight),
            score(&layer.conflict)
        )
    };
    check(
        "`layered`",
        &layers.tiers.iter().map(layer).collect::<Vec<_>>(),
    );
    check("the conflict between tiers", &[score(&layers.cross_tier)]);

    let resolution = ask(Rule::Constraints, &terms);
    let LensOutcome::Constraints(constraints) = &resolution.outcome else {
        panic!("constraints")
    };
    let constraint = |row: &RuleValue| {
        let first = row.claims[0].claim;
        let claims = names(&mut row.claims.iter().map(|ranked| ranked.claim));
        format!(
            "| {} | {} | {claims} |",
            value(first),
            resolution.appraisals[first].tier.as_str()
        )
    };
    check(
        "`constraints`",
        &constraints.iter().map(constraint).collect::<Vec<_>>(),
    );
}

static ANN: [ArchivedAgentId; 1] = [ArchivedAgentId([b'a'; 32])];

/// An edge case: Ann's claims on one question, and the query's parameters.
struct HardCase {
    claims: Vec<StoredClaim<'static>>,
    context: LensContext,
    terms: LensTerms,
    epoch_aware: bool,
    /// The only claim that passes the filter, if there is one.
    chosen: Option<RecordId>,
}

impl HardCase {
    /// Ann says x, and later y.
    fn new() -> Self {
        Self {
            claims: vec![said(1, "x", 10), said(2, "y", 20)],
            context: LensContext::default(),
            terms: LensTerms::at(Stamp::end_of_ms(99)),
            epoch_aware: false,
            chosen: None,
        }
    }

    fn retract_y(&mut self, signer: AgentId) {
        self.context.retractions.push(ClaimRetraction {
            target: id(2),
            by: id(9),
            signers: vec![signer],
            received_at: Stamp::ZERO,
            is_quarantine: false,
        });
    }

    /// The values of the claims that are not excluded.
    fn candidates(&self) -> Vec<&'static str> {
        let lens = Lens {
            rule: Rule::None,
            epoch_aware: self.epoch_aware,
        };
        let chosen = |claim: &StoredClaim<'_>| self.chosen.is_none_or(|id| claim.id == id);
        let resolved = resolve_chosen(lens, &self.claims, &self.terms, &self.context, &chosen);
        let LensOutcome::All(all) = resolved.outcome else {
            panic!("every candidate")
        };
        let value = |claim: usize| match self.claims[claim].value {
            ClaimValue::Text(text) => text,
            ClaimValue::Number(_) | ClaimValue::Boolean(_) | ClaimValue::Reference(_) => "",
        };
        all.into_iter().map(value).collect()
    }
}

fn id(name: u8) -> RecordId {
    RecordId([name; 32])
}

fn said(name: u8, value: &'static str, ms: u64) -> StoredClaim<'static> {
    StoredClaim {
        end: None,
        id: id(name),
        received_at: Stamp::end_of_ms(ms),
        authors: &ANN,
        timestamp: Timestamp::from_ms(ms).unwrap(),
        value: ClaimValue::Text(value),
        unit: "",
        written: None,
        position: None,
        added: None,
        subject: "",
        restated_at: Stamp::ZERO,
        linked_signers: None,
        is_of_a_set: false,
        marks: model::record::ClaimMarks::default(),
        confidence: 500_000,
        source_class: SourceClass::Community,
        lifecycle: Lifecycle::Proposed,
        parent: None,
        source: None,
        epoch: None,
        validity: Validity::default(),
    }
}

#[test]
fn hard_cases_come_out_as_the_page_says() {
    type CaseChange = fn(&mut HardCase);
    let moves_at_15: CaseChange = |case| {
        let at = model::ValidTime::from_ms(15);
        case.claims[0].validity = Validity::new(None, at).unwrap();
        case.claims[1].validity = Validity::new(at, None).unwrap();
    };
    let cases: [(&str, CaseChange, &[&str]); 13] = [
        ("her last word", |_| {}, &["y"]),
        (
            "retracted",
            |case| case.retract_y(AgentId::from(&ANN[0])),
            &["x"],
        ),
        (
            "retracted by a stranger",
            |case| case.retract_y(AgentId([7; 32])),
            &["y"],
        ),
        (
            "a successor is retracted",
            |case| {
                case.claims[1].parent = Some(id(1));
                case.retract_y(AgentId::from(&ANN[0]));
            },
            &[],
        ),
        (
            "its source is withdrawn",
            |case| {
                case.claims[1].source = Some(id(5));
                let source = KnownSource {
                    class: SourceClass::Community,
                    identity: SourceIdentity([5; 32]),
                    withdrawn_by: Some(id(9)),
                };
                case.context.sources.insert(id(5), source);
            },
            &["x"],
        ),
        (
            "its epoch is superseded",
            |case| {
                case.epoch_aware = true;
                case.claims[1].epoch = Some(id(5));
                case.context.superseded_epochs.insert(id(5), id(6));
            },
            &["x"],
        ),
        (
            "deprecated",
            |case| {
                let lifecycle = Lifecycle::Deprecated;
                case.claims.push(StoredClaim {
                    lifecycle,
                    ..said(3, "y", 30)
                });
            },
            &[],
        ),
        ("at no time asked about", moves_at_15, &["y"]),
        (
            "two at one moment, one retracted",
            |case| {
                case.claims.push(said(3, "z", 20));
                case.retract_y(AgentId::from(&ANN[0]));
            },
            &["z"],
        ),
        (
            "asked about earlier",
            |case| case.terms.as_of = Stamp::end_of_ms(15),
            &["x"],
        ),
        (
            "many values",
            |case| case.context.cardinality = Cardinality::Many,
            &["y", "x"],
        ),
        ("a filter", |case| case.chosen = Some(id(1)), &[]),
        (
            "the same value with blanks around it",
            |case| {
                case.context.cardinality = Cardinality::Many;
                case.claims[1].value = ClaimValue::Text(" x ");
            },
            &[" x "],
        ),
    ];
    for (what, change, expected) in cases {
        let mut case = HardCase::new();
        change(&mut case);
        assert_eq!(case.candidates(), expected, "{what}");
    }
    for (moment, expected) in [(12, "x"), (15, "y")] {
        let mut case = HardCase::new();
        moves_at_15(&mut case);
        case.terms.valid_at = Timestamp::from_ms(moment).map(Into::into);
        assert_eq!(case.candidates(), [expected], "at {moment}");
    }
}

#[test]
fn trust_goes_as_the_page_says() {
    let curator = [ArchivedAgentId([1; 32])];
    let standing = AuthorStanding {
        curators: [AgentId::from(&curator[0])].into(),
        ..AuthorStanding::default()
    };
    let history: Vec<(u64, &str, &str)> = table("| day |")
        .into_iter()
        .map(|row| (row[0].parse().unwrap(), row[1], row[2]))
        .collect();
    let outcomes = history
        .iter()
        .filter(|(_, what, _)| !what.is_empty())
        .map(|(day, what, _)| StoredOutcome {
            id: RecordId([0; 32]),
            received_at: Stamp::new(day * DAY_MS, 0).unwrap(),
            signers: &curator,
            agent: AgentId([2; 32]),
            gold: RecordId([u8::try_from(*day).unwrap(); 32]),
            correct: *what == "right",
        });
    let outcomes: Vec<_> = outcomes.collect();
    assert_eq!(outcomes.len(), 3);
    for (day, _, expected) in history {
        let trusted = trust(
            outcomes.iter().copied(),
            &standing,
            Stamp::new(day * DAY_MS, 0).unwrap(),
        );
        assert_eq!(
            decimal(trusted[&AgentId([2; 32])]),
            expected,
            "on day {day}"
        );
    }
}
