//! Histories of imports and undos give the table that replaying their files gives, in whatever
//! order their records arrive.

use super::tests::{archives, at, claim, digest};
use super::*;
use crate::lens::{self, Cardinality, LensContext, LensTerms, Rule};
use crate::record::{
    ArchivedStoredBody, Authors, Brief, CellKey, EditionDating, EditionLists, KeptCells,
    OpaqueKind as _, Predicate, PrunedCells, Subject, TableEdition,
};
use crate::{AgentId, Assertion};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

/// All records are accepted after all dates.
const ACCEPTED_MS: u64 = 1_000_000;
const PREDICATES: [&str; 2] = ["mayor", "motto"];

/// A subject's number and a predicate.
type Place = (u8, &'static str);
/// The values that count in each cell, with their date.
type Table = BTreeMap<Place, (BTreeSet<String>, u64)>;

#[derive(Clone, Debug)]
struct File {
    table: &'static str,
    cells: BTreeMap<Place, BTreeSet<u8>>,
    date: u64,
    prunes: bool,
    keeping: KeptCells,
}

/// One source's records. Import number n has an id that is filled with n.
#[derive(Clone, Debug, Default)]
struct Database {
    claims: Vec<Assertion>,
    parts: Vec<TableEdition>,
    undone: BTreeSet<RecordId>,
    cardinality: Cardinality,
    /// Decides the order in which the records were accepted.
    arrival: u64,
}

/// The node's view of one cell.
#[derive(Default)]
struct ReadCell {
    counting: BTreeSet<String>,
    date: u64,
    digest: Option<ContentDigest>,
    timestamp: u64,
    is_in_table: bool,
    /// Whether an importer is told of the cell.
    is_listed: bool,
}

fn places() -> impl Iterator<Item = Place> {
    (0..3).flat_map(|subject| PREDICATES.map(|predicate| (subject, predicate)))
}

fn stated((subject, predicate): Place, value: u8, date: u64) -> Assertion {
    Assertion {
        subject: Subject::new(format!("town://{subject}")).unwrap(),
        predicate: Predicate::new(predicate).unwrap(),
        ..claim(1, &value.to_string(), date)
    }
}

fn key(place: Place) -> CellKey {
    cell_of(ClaimArchive::of(&stated(place, 0, 0)).claim()).key()
}

pub(super) fn import_id(number: u64) -> RecordId {
    RecordId(*blake3::hash(&number.to_le_bytes()).as_bytes())
}

pub(super) fn edition(number: u64, table: &str, date: u64) -> TableEdition {
    TableEdition {
        authors: Authors::new(vec![AgentId([1; 32])]).unwrap(),
        timestamp: at(number),
        import: import_id(number),
        sequence: number,
        table: Brief::new(table).unwrap(),
        follows: None,
        prefixes: [Subject::new("town://").unwrap()].into(),
        dating: EditionDating::Dated(at(date)),
        source_hash: None,
        adopts_until: None,
        keeping: KeptCells::Scope,
        pruning: PrunedCells::Listed,
        contents: ContentDigest([0; 16]),
        signed: 0,
        earliest: None,
        part: 1,
        parts: 1,
        lists: EditionLists {
            predicates: [Predicate::new("mayor").unwrap()].into(),
            periods: [String::new()].into(),
            ..EditionLists::default()
        },
    }
}

impl Database {
    fn stamp(&self, record: u64) -> Stamp {
        let [first, second, ..] = import_id(record ^ self.arrival).0;
        Stamp::end_of_ms(ACCEPTED_MS + u64::from(u16::from_le_bytes([first, second])))
    }

    fn with<Read>(&self, read: impl FnOnce(&mut SourceEditions<'_>) -> Read) -> Read {
        let mut parts =
            Vec::from_iter(
                self.parts
                    .iter()
                    .zip(1 << 20..)
                    .map(|(part, number)| KnownPart {
                        id: import_id(number),
                        received_at: self.stamp(number),
                        part: Arc::new(part.clone()),
                        counts: true,
                    }),
            );
        parts.sort_by_key(|it| it.received_at);
        read(&mut SourceEditions {
            lineage: &EditionLineage::new(std::iter::empty(), parts, Default::default()),
            barred_claims: Vec::new(),
            cardinality: Cardinality::default(),
            withdrawal: &mut |import, _| self.undone.get(&import).copied(),
        })
    }

    /// Resolves one cell, and describes it for an edition that follows `head`.
    fn read(&self, place: Place, head: Option<EditionId>) -> ReadCell {
        let sample = stated(place, 0, 0);
        let numbered = (0..)
            .zip(&self.claims)
            .filter(|(_, it)| it.subject == sample.subject && it.predicate == sample.predicate);
        let mut numbered = Vec::from_iter(numbered);
        numbered.sort_by_key(|(number, _)| self.stamp(*number));
        let bytes = archives(&Vec::from_iter(
            numbered.iter().map(|(_, it)| (*it).clone()),
        ));
        let mut claims = Vec::new();
        let mut own = Vec::new();
        for ((number, _), bytes) in numbered.iter().zip(&bytes) {
            let archive = rkyv::access::<ArchivedStoredBody<Assertion>, rkyv::rancor::Error>(bytes);
            let archive = archive.unwrap();
            let claim = StoredClaim::of(import_id(*number), self.stamp(*number), archive);
            own.push(SourceClaim::new(claims.len(), claim, &archive.body));
            claims.push(claim);
        }
        let mut question = EditedQuestion {
            claims: &mut claims,
            cardinality: self.cardinality,
            effects: EditionEffects::default(),
            confirmations: BTreeMap::new(),
        };
        self.with(|editions| editions.apply(&mut own, &mut question));
        if let [alone] = own.as_slice()
            && let Some(since) = self.with(|editions| editions.leaves_alone(alone.mark?))
        {
            let none = EditionEffects {
                since,
                ..EditionEffects::default()
            };
            assert_eq!(question.effects, none);
            assert_eq!(question.confirmations, BTreeMap::new());
            assert_eq!(question.claims[0].timestamp, alone.signed);
        }
        let context = LensContext {
            cardinality: self.cardinality,
            editions: question.effects,
            confirmations: question.confirmations,
            ..LensContext::default()
        };
        let mut cell = ReadCell::default();
        let terms = LensTerms::at(Stamp::MAX);
        let excluded = lens::resolve(Rule::None.into(), &claims, &terms, &context).excluded;
        for (number, claim) in claims.iter().enumerate() {
            if excluded.iter().all(|it| it.claim != number) {
                cell.counting.insert(claim.value.typed());
                let confirmation = context.confirmations.get(&claim.id);
                cell.date = confirmation.map_or(claim.timestamp, |it| it.date).ms();
            }
        }
        let exclusions = ClaimExclusions::of(&claims, &context, Stamp::MAX);
        let described = self.with(|editions| editions.table_cells(&mut own, head, &exclusions));
        if let Some(described) = described.first() {
            cell.digest = described.statement.digest;
            cell.timestamp = described.statement.timestamp.ms();
            cell.is_in_table = described.is_in_table;
            cell.is_listed = true;
        }
        cell
    }

    /// Imports a file as the importer does, and returns how many claims that signs.
    fn import(&mut self, number: u64, file: &File) -> usize {
        let mut edition = edition(number, file.table, file.date);
        edition.follows = self.with(|editions| editions.head(file.table));
        edition.keeping = file.keeping;
        if file.prunes {
            edition.pruning = PrunedCells::Scope;
        }
        let predicates = file
            .cells
            .keys()
            .map(|(_, it)| Predicate::new(*it).unwrap());
        edition.lists.predicates = predicates.collect();
        let mark = EditionMark {
            edition: edition.id(),
            role: ClaimRole::Replaces,
        };
        let mut signed = Vec::new();
        let mut replaced = BTreeSet::new();
        for place in places() {
            let stored = self.read(place, edition.follows);
            let is_implied = file.keeping == KeptCells::Scope && stored.is_in_table;
            let Some(values) = file.cells.get(&place) else {
                let is_pruned =
                    file.prunes && file.keeping == KeptCells::Scope && !stored.counting.is_empty();
                if (is_implied || is_pruned) && edition.lists.predicates.contains(place.1) {
                    edition.lists.lacking.insert(key(place));
                }
                continue;
            };
            let mut claims = Vec::from_iter(values.iter().map(|it| stated(place, *it, file.date)));
            let digest = ContentDigest::of_set(&mut Vec::from_iter(claims.iter().map(digest)));
            if stored.digest != Some(digest) || stored.timestamp > file.date {
                claims
                    .iter_mut()
                    .for_each(|it| it.meta.set_mark(Some(mark)));
                signed.extend(claims);
                replaced.extend(stored.is_listed.then(|| key(place)));
            } else if !is_implied {
                edition.lists.kept.insert(key(place));
            }
        }
        edition.lists.replaced = Some(replaced);
        self.parts.extend(edition.into_parts());
        self.claims.extend_from_slice(&signed);
        signed.len()
    }

    fn table(&self) -> Table {
        let cells = places().map(|place| (place, self.read(place, None)));
        let cells = cells.filter(|(_, it)| !it.counting.is_empty());
        cells
            .map(|(place, it)| (place, (it.counting, it.date)))
            .collect()
    }
}

/// The table after `files`, computed without editions.
fn replayed<'f>(files: impl Iterator<Item = &'f File>) -> Table {
    let mut table = Table::new();
    let mut stated_by = BTreeMap::new();
    for file in files {
        let is_pruned = |place: &Place| file.prunes && file.cells.keys().any(|it| it.1 == place.1);
        table.retain(|place, _| !is_pruned(place) || stated_by[place] != file.table);
        for (place, values) in &file.cells {
            stated_by.insert(*place, file.table);
            table.insert(
                *place,
                (values.iter().map(u8::to_string).collect(), file.date),
            );
        }
    }
    table
}

fn file() -> impl Strategy<Value = File> {
    let place = prop::sample::select(Vec::from_iter(places()));
    let list = prop::collection::btree_set(0..3_u8, 1..3);
    let values = prop_oneof![4 => Just(BTreeSet::from([0])), 1 => list];
    let table = prop::sample::select(vec!["towns", "towns", "towns", "others"]);
    let keeping = prop::sample::select(vec![KeptCells::Scope, KeptCells::Scope, KeptCells::Listed]);
    let cells = prop::collection::btree_map(place, values, 1..6);
    (table, cells, 1..4_u64, any::<bool>(), keeping).prop_map(
        |(table, cells, date, prunes, keeping)| File {
            table,
            cells,
            date,
            prunes,
            keeping,
        },
    )
}

proptest! {
    #[test]
    fn any_order_of_the_records_gives_the_table_of_the_files_that_are_not_undone(
        steps in prop::collection::vec((file(), prop::option::weighted(0.3, 0..12_u64)), 1..12),
        has_many_values: bool,
        arrivals: [u64; 3],
    ) {
        let mut database = Database::default();
        if has_many_values {
            database.cardinality = Cardinality::Many;
        }
        let mut standing = BTreeMap::new();
        for (number, (file, undo)) in (0..).zip(&steps) {
            database.import(number, file);
            standing.insert(number, file);
            if let Some(undone) = undo.map(|it| it % (number + 1)) {
                database.undone.insert(import_id(undone));
                standing.remove(&undone);
            }
            prop_assert_eq!(database.table(), replayed(standing.values().copied()));
        }
        for arrival in arrivals {
            database.arrival = arrival;
            prop_assert_eq!(database.table(), replayed(standing.values().copied()));
        }
    }

    #[test]
    fn an_edition_whose_claims_are_missing_states_only_values_of_its_file(
        steps in prop::collection::vec((file(), prop::option::weighted(0.3, 0..12_u64)), 1..12),
        missing in prop::collection::vec(any::<prop::sample::Index>(), 1..4),
    ) {
        let mut database = Database::default();
        let mut standing = BTreeMap::new();
        for (number, (file, undo)) in (0..).zip(&steps) {
            database.import(number, file);
            standing.insert(number, file);
            if let Some(undone) = undo.map(|it| it % (number + 1)) {
                database.undone.insert(import_id(undone));
                standing.remove(&undone);
            }
        }
        let removed = Vec::from_iter(missing.iter().filter_map(|index| {
            let count = Some(database.claims.len()).filter(|it| *it > 0)?;
            Some(database.claims.remove(index.index(count)))
        }));
        let right = replayed(standing.values().copied());
        let table = database.table();
        for place in places() {
            let sample = stated(place, 0, 0);
            let is_here =
                |it: &Assertion| it.subject == sample.subject && it.predicate == sample.predicate;
            if !removed.iter().any(is_here) {
                prop_assert_eq!(table.get(&place), right.get(&place));
            } else if let Some((values, _)) = table.get(&place) {
                prop_assert!(right.get(&place).is_some_and(|(had, _)| values.is_subset(had)));
            }
        }
    }
}

fn mayors(date: u64, mayors: &[(u8, u8)]) -> File {
    let cells = mayors
        .iter()
        .map(|(town, mayor)| ((*town, "mayor"), [*mayor].into()));
    File {
        table: "towns",
        cells: cells.collect(),
        date,
        prunes: true,
        keeping: KeptCells::Scope,
    }
}

#[test]
fn an_edition_signs_and_lists_only_what_changed() {
    let mut database = Database::default();
    assert_eq!(database.import(1, &mayors(1, &[(0, 0), (1, 0), (2, 0)])), 3);
    assert_eq!(database.import(2, &mayors(2, &[(0, 0), (1, 1)])), 1);
    database.undone.insert(import_id(1));
    assert_eq!(database.import(3, &mayors(3, &[(0, 0), (1, 1)])), 0);
    let listed = |it: &TableEdition| it.lists.lacking.len() + it.lists.kept.len();
    assert_eq!(Vec::from_iter(database.parts.iter().map(listed)), [0, 1, 0]);
    assert_eq!(
        database.table(),
        replayed([mayors(3, &[(0, 0), (1, 1)])].iter())
    );
}

#[test]
fn a_pruned_value_is_not_kept_in_place_of_a_missing_one() {
    let mut database = Database::default();
    database.import(1, &mayors(1, &[(0, 0), (1, 0)]));
    database.import(2, &mayors(2, &[(0, 0)]));
    database.import(3, &mayors(3, &[(0, 0), (1, 1)]));
    database.parts[2].lists.replaced = None;
    let part = File {
        prunes: false,
        keeping: KeptCells::Listed,
        ..mayors(4, &[(1, 1)])
    };
    assert_eq!(database.import(4, &part), 0);
    assert_eq!(database.import(5, &mayors(5, &[(0, 0), (1, 1)])), 0);
    database.claims.pop();
    assert_eq!(database.table(), replayed([mayors(5, &[(0, 0)])].iter()));
}

#[test]
fn undoing_a_prune_brings_back_no_value_that_a_missing_one_has_replaced() {
    let mut database = Database::default();
    database.import(1, &mayors(1, &[(0, 0), (1, 0)]));
    database.import(2, &mayors(2, &[(0, 0)]));
    database.import(3, &mayors(3, &[(0, 0), (1, 1)]));
    database.claims.pop();
    database.undone.insert(import_id(2));
    assert_eq!(database.table(), replayed([mayors(3, &[(0, 0)])].iter()));
}

#[test]
fn an_edition_takes_over_the_claims_of_earlier_releases_whatever_their_date() {
    let mut database = Database::default();
    let loose = [(0, 5), (1, 9), (2, 5)];
    database
        .claims
        .extend(loose.map(|(town, date)| stated((town, "mayor"), 0, date)));
    let file = mayors(7, &[(0, 0), (1, 1)]);
    assert_eq!(database.import(1, &file), 1);
    database.parts[0].adopts_until = Some(at(9));
    assert_eq!(database.table(), replayed([file].iter()));
    // The source's later claim replaces the edition's, and an undo brings back all earlier ones.
    database.claims.push(stated((1, "mayor"), 2, 10));
    assert_eq!(
        database.read((1, "mayor"), None).counting,
        ["2".to_owned()].into()
    );
    database.undone.insert(import_id(1));
    assert_eq!(
        Vec::from_iter(database.table().into_values().map(|it| it.1)),
        [5, 10, 5]
    );
}

#[test]
fn an_addition_joins_the_statement_before_it_and_repeats_no_value() {
    let mut database = Database::default();
    database.import(1, &mayors(1, &[(0, 0)]));
    for (number, value) in [(2, 1), (3, 0)] {
        let mut added = edition(number, "towns", number);
        added.keeping = KeptCells::Listed;
        added.follows = database.parts.last().map(TableEdition::id);
        let mut claim = stated((0, "mayor"), value, number);
        claim.meta.set_mark(Some(EditionMark {
            edition: added.id(),
            role: ClaimRole::Adds,
        }));
        database.parts.push(added);
        database.claims.push(claim);
    }
    let mut both = mayors(4, &[]);
    both.cells.insert((0, "mayor"), [0, 1].into());
    assert_eq!(database.read((0, "mayor"), None).counting.len(), 2);
    assert_eq!(database.import(4, &both), 0);
    assert_eq!(database.table(), replayed([both].iter()));
}

#[test]
fn a_hundred_thousand_editions_of_another_table_change_nothing() {
    let mut database = Database::default();
    database.import(1, &mayors(1, &[(0, 0)]));
    database.import(2, &mayors(2, &[(0, 0)]));
    for number in 3..100_003 {
        let mut hourly = edition(number, "hourly", number);
        hourly.prefixes = [Subject::new("hourly://").unwrap()].into();
        hourly.follows = database
            .parts
            .last()
            .map(TableEdition::id)
            .filter(|_| number > 3);
        database.parts.push(hourly);
    }
    assert_eq!(database.read((0, "mayor"), None).date, 2);
}

#[test]
fn a_large_edition_has_parts_that_fit_and_takes_effect_with_the_last() {
    let mut database = Database::default();
    database.import(1, &mayors(1, &[(0, 0), (1, 0)]));
    database.import(2, &mayors(2, &[(0, 0)]));
    let mut large = database.parts.pop().unwrap();
    large
        .lists
        .lacking
        .extend((0..20_000_u64).map(|it| CellKey(it.to_be_bytes())));
    let parts = large.into_parts();
    assert_eq!(parts.len(), 4);
    for part in parts {
        assert_eq!(database.table().len(), 2);
        assert!(part.clone().into_opaque().canonical.len() <= crate::record::BODY_BYTES_MAX);
        database.parts.push(part);
    }
    assert_eq!(database.table(), replayed([mayors(2, &[(0, 0)])].iter()));
}
