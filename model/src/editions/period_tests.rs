//! Files with overlapping periods give the answers that signing all their rows would give, also if
//! days pass between the imports, and if claims are erased.

use super::replay_tests::{edition, import_id};
use super::tests::{archives, claim, digest};
use super::*;
use crate::erasure::{ClaimShape, SourceNotes};
use crate::lens::{self, Cardinality, LensContext, LensTerms, Rule};
use crate::record::{ArchivedStoredBody, EditionDating, KeptCells, Meta, TableEdition};
use crate::{Assertion, ValidTime};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

const DAY_MS: u64 = 86_400_000;
const YEARS: std::ops::Range<u8> = 0..4;

/// The first year of a period, and the year after it.
type Period = (u8, u8);
/// The values that count in each year.
type Answers = Vec<BTreeSet<String>>;

#[derive(Clone, Debug)]
struct File {
    rows: BTreeMap<Period, u8>,
    is_dated: bool,
    adds: bool,
}

/// One source's records on one question. Import number n is made on day n.
#[derive(Default)]
struct Database {
    claims: Vec<Assertion>,
    editions: Vec<TableEdition>,
    undone: BTreeSet<RecordId>,
    notes: SourceNotes,
}

/// The node's view of the question.
struct Reading {
    answers: Answers,
    /// The digests of the cells that an undated edition can keep, by their periods' names.
    keepable: BTreeMap<String, ContentDigest>,
    head: Option<EditionId>,
}

fn year(number: u8) -> Option<ValidTime> {
    ValidTime::from_ms(number.into())
}

fn row(period: Period, value: u8, ms: u64) -> Assertion {
    let name = (PERIOD_META_KEY.to_owned(), format!("{period:?}"));
    Assertion {
        validity: Validity::new(year(period.0), year(period.1)).unwrap(),
        meta: Meta::new(vec![name]).unwrap(),
        ..claim(1, &value.to_string(), ms)
    }
}

impl Database {
    fn read(&self) -> Reading {
        let parts = self.editions.iter().map(|it| KnownPart {
            id: it.import,
            received_at: Stamp::end_of_ms(it.timestamp.ms()),
            part: Arc::new(it.clone()),
            counts: true,
        });
        let mut editions = SourceEditions {
            lineage: &EditionLineage::new(std::iter::empty(), parts.collect(), self.notes.clone()),
            barred_claims: Vec::new(),
            cardinality: Cardinality::default(),
            withdrawal: &mut |import, _| self.undone.get(&import).copied(),
        };
        let bytes = archives(&self.claims);
        let mut claims = Vec::new();
        let mut own = Vec::new();
        for (number, bytes) in (0..).zip(&bytes) {
            let archive = rkyv::access::<ArchivedStoredBody<Assertion>, rkyv::rancor::Error>(bytes);
            let archive = archive.unwrap();
            let accepted = Stamp::end_of_ms(Timestamp::from(&archive.body.timestamp).ms());
            let claim = StoredClaim::of(import_id(number), accepted, archive);
            own.push(SourceClaim::new(claims.len(), claim, &archive.body));
            claims.push(claim);
        }
        let mut question = EditedQuestion {
            claims: &mut claims,
            cardinality: Cardinality::One,
            effects: EditionEffects::default(),
            confirmations: BTreeMap::new(),
        };
        editions.apply(&mut own, &mut question);
        let context = LensContext {
            editions: question.effects,
            confirmations: question.confirmations,
            ..LensContext::default()
        };
        let answers = YEARS.map(|number| {
            let terms = LensTerms {
                valid_at: year(number),
                ..LensTerms::at(Stamp::MAX)
            };
            let excluded = lens::resolve(Rule::None.into(), &claims, &terms, &context).excluded;
            let counting = (0..claims.len()).filter(|at| excluded.iter().all(|it| it.claim != *at));
            counting.map(|at| claims[at].value.typed()).collect()
        });
        let head = editions.head("towns");
        let exclusions = ClaimExclusions::of(&claims, &context, Stamp::MAX);
        let cells = editions.table_cells(&mut own, head, &exclusions);
        let cells = cells.iter().map(|it| it.statement);
        let as_signed = cells.filter(|it| it.date == it.timestamp);
        Reading {
            answers: answers.collect(),
            keepable: (as_signed.filter_map(|it| Some((it.cell.period.to_owned(), it.digest?))))
                .collect(),
            head,
        }
    }

    /// Imports a file as the importer does, and returns how many claims that signs.
    fn import(&mut self, file: &File) -> usize {
        let now = (self.editions.len() as u64 + 1) * DAY_MS;
        let Reading { keepable, head, .. } = self.read();
        let mut edition = edition(now, "towns", now);
        edition.follows = head;
        if !file.is_dated {
            edition.dating = EditionDating::Undated;
        }
        let (keeping, role) = match file.adds {
            true => (KeptCells::Added, ClaimRole::Adds),
            false => (KeptCells::Listed, ClaimRole::Replaces),
        };
        edition.keeping = keeping;
        edition.lists.replaced = Some(BTreeSet::new());
        let before = self.claims.len();
        for (period, value) in &file.rows {
            let mut claim = row(*period, *value, now);
            let name = format!("{period:?}");
            if !file.adds && keepable.get(&name) == Some(&digest(&claim)) {
                let key = cell_of(ClaimArchive::of(&claim).claim()).key();
                edition.lists.kept.insert(key);
            } else {
                let edition = edition.id();
                claim.meta.set_mark(Some(EditionMark { edition, role }));
                self.claims.push(claim);
            }
            edition.lists.periods.insert(name);
        }
        self.editions.push(edition);
        self.claims.len() - before
    }

    /// Erases the claims that have `value`, and notes their shapes.
    fn erase(&mut self, value: u8) {
        let has_value = |it: &mut Assertion| it.object == row((0, 1), value, 0).object;
        for (number, claim) in (1 << 20..).zip(self.claims.extract_if(.., has_value)) {
            let archive = ClaimArchive::of(&claim);
            let cell = cell_of(archive.claim());
            let shape = ClaimShape {
                mark: EditionMark::of(archive.claim()).unwrap(),
                period: ClaimShape::period_hash(cell.period),
                validity: claim.validity,
                timestamp: claim.timestamp,
                replaces: true,
                is_left_out: false,
            };
            let question = ClaimCell { period: "", ..cell }.key();
            let note = (import_id(number), Stamp::end_of_ms(claim.timestamp.ms()));
            (self.notes.claims.entry(question).or_default()).insert(shape, note);
        }
    }
}

/// The answers after `files`, computed without editions.
fn replayed<'f>(files: impl Iterator<Item = &'f File>) -> Answers {
    let mut answers = Answers::from_iter(YEARS.map(|_| BTreeSet::new()));
    for file in files {
        for (number, answer) in YEARS.zip(&mut answers) {
            let rows = file
                .rows
                .iter()
                .filter(|((from, to), _)| (*from..*to).contains(&number));
            let values = BTreeSet::from_iter(rows.map(|(_, value)| value.to_string()));
            if !values.is_empty() {
                *answer = values;
            }
        }
    }
    answers
}

fn file() -> impl Strategy<Value = File> {
    let period = prop::sample::select(vec![(0, 3), (1, 4), (1, 2), (2, 3)]);
    let value = prop_oneof![3 => Just(0), 2 => 1..4_u8];
    let rows = prop::collection::btree_map(period, value, 1..4);
    (rows, prop::bool::weighted(0.3)).prop_map(|(rows, is_dated)| File {
        // Values differ between periods, so that an answer shows where each comes from.
        rows: (rows.into_iter())
            .map(|((from, to), value)| ((from, to), from * 40 + to * 10 + value))
            .collect(),
        is_dated,
        adds: false,
    })
}

#[test]
fn only_an_addition_of_format_version_4_brings_back_what_had_been_ended() {
    use ClaimRole::{Adds, Replaces};
    let ended = || (vec![claim(1, "ended", 1)], Replaces);
    let for_period = |value, role| (vec![row((1, 2), value, 2)], role);
    let added = || (vec![claim(1, "added", 3)], Adds);
    let series = (vec![claim(1, "ended", 1), claim(1, "last", 2)], Replaces);
    for (files, expected) in [
        (
            vec![ended(), for_period(0, Replaces), added()],
            ["added ended", "added"],
        ),
        (
            vec![ended(), for_period(0, Replaces), for_period(1, Adds)],
            ["ended", ""],
        ),
        (vec![series, added()], ["added ended last", "added last"]),
    ] {
        let answers = [false, true].map(|lists_replaced| {
            let mut database = Database::default();
            for (number, (claims, role)) in (1..).zip(files.clone()) {
                let mut edition = edition(number + 2, "towns", number);
                edition.follows = database.editions.last().map(TableEdition::id);
                edition.keeping = KeptCells::Listed;
                edition.lists.replaced = lists_replaced.then(BTreeSet::new);
                if claims.len() > 1 {
                    edition.dating = EditionDating::PerClaim;
                }
                for mut claim in claims {
                    let edition = edition.id();
                    claim.meta.set_mark(Some(EditionMark { edition, role }));
                    database.claims.push(claim);
                }
                database.editions.push(edition);
            }
            Vec::from_iter(database.read().answers.swap_remove(0)).join(" ")
        });
        assert_eq!(answers, expected);
    }
}

proptest! {
    #[test]
    fn each_year_has_the_values_of_its_latest_file_that_is_not_undone(
        steps in prop::collection::vec((file(), prop::option::weighted(0.25, 0..8_u64)), 1..8),
        erased in any::<prop::sample::Index>(),
    ) {
        let mut database = Database::default();
        let mut standing = BTreeMap::new();
        for (day, (file, undo)) in (1..).zip(&steps) {
            database.import(file);
            standing.insert(day, file);
            if let Some(undone) = undo.map(|it| it % day + 1) {
                database.undone.insert(import_id(undone * DAY_MS));
                standing.remove(&undone);
            }
            prop_assert_eq!(database.read().answers, replayed(standing.values().copied()));
        }
        let values = Vec::from_iter(steps.iter().flat_map(|(it, _)| it.rows.values()));
        let erased = **erased.get(&values);
        database.erase(erased);
        let mut expected = replayed(standing.values().copied());
        for answer in &mut expected {
            answer.remove(&erased.to_string());
        }
        prop_assert_eq!(database.read().answers, expected);
    }

    #[test]
    fn an_addition_states_its_cell_anew(
        files in prop::collection::vec(file(), 1..5),
        period in any::<prop::sample::Index>(),
    ) {
        let mut database = Database::default();
        for file in &files {
            database.import(file);
        }
        let cells = BTreeMap::from_iter(files.iter().flat_map(|it| it.rows.clone()));
        let (period, value) = *period.get(&Vec::from_iter(cells));
        let added = File { rows: [(period, u8::MAX)].into(), is_dated: false, adds: true };
        database.import(&added);
        let mut expected = replayed(files.iter());
        let both = BTreeSet::from([value, u8::MAX].map(|it| it.to_string()));
        expected[usize::from(period.0)..usize::from(period.1)].fill(both);
        prop_assert_eq!(database.read().answers, expected);
    }

    #[test]
    fn a_repeated_file_signs_nothing(files in prop::collection::vec(file(), 1..5)) {
        let mut database = Database::default();
        for file in files {
            let file = File { is_dated: false, ..file };
            database.import(&file);
            prop_assert_eq!(database.import(&file), 0);
        }
    }
}
