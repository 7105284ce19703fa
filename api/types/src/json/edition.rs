//! The fields that only an edition has.

use super::fields::{
    TIME, check_count, hex, list, once, predicate, refuse_foreign, required, time,
};
use super::path::JsonPath;
use super::reader::JsonReader;
use model::record::{Authors, CellKey, Edition, OpaqueKind as _, Predicate, Subject};
use model::{InputRefusal, RecordId, RecordKind, RefusalCode, Timestamp};
use std::collections::BTreeSet;

const NAMES: &str = "one or more distinct strings, sorted in byte order";
const EXCEPT: &str = "1 to 4,096 distinct cell keys, in ascending order";
const PREFIX: &str = "a prefix that ends with `/`, `:` or `#`";

/// The fields of an edition that have been parsed so far. A table edition has the first three too.
#[derive(Default)]
pub(super) struct EditionFields {
    pub(super) date: Option<Timestamp>,
    pub(super) predicates: Option<BTreeSet<Predicate>>,
    pub(super) periods: Option<BTreeSet<String>>,
    except: Option<BTreeSet<CellKey>>,
}

impl EditionFields {
    /// Parses the value of the field `key`. Returns `None`, consuming nothing, if `key` is not one
    /// of this struct's fields.
    pub(super) fn read(
        &mut self,
        reader: &mut JsonReader<'_>,
        key: &str,
    ) -> Option<Result<(), InputRefusal>> {
        let path = JsonPath::Field(key);
        Some(match key {
            "date" => once(&mut self.date, path, || time(reader, path)),
            "predicates" => once(&mut self.predicates, path, || {
                ascending(reader, path, NAMES, |reader, path, _| {
                    predicate(reader, path)
                })
            }),
            "periods" => once(&mut self.periods, path, || {
                ascending(reader, path, NAMES, |reader, path, _| {
                    Ok(reader.string(path)?.into())
                })
            }),
            "except" => once(&mut self.except, path, || {
                ascending(reader, path, EXCEPT, |reader, element, position| {
                    check_count(position, Edition::EXCEPTIONS_MAX, path, EXCEPT)?;
                    let expected = "16 lower-case hex digits";
                    hex(reader, element, CellKey::from_hex, expected)
                })
            }),
            _ => return None,
        })
    }

    /// Fails if any of these fields is present and `kind` is not an edition.
    pub(super) fn all_belong_to(&self, kind: RecordKind) -> Result<(), InputRefusal> {
        let is_edition = kind == RecordKind::Edition;
        let is_either = is_edition || kind == RecordKind::TableEdition;
        refuse_foreign([
            ("date", self.date.is_some(), is_either),
            ("predicates", self.predicates.is_some(), is_either),
            ("periods", self.periods.is_some(), is_either),
            ("except", self.except.is_some(), is_edition),
        ])
    }

    pub(super) fn finish(
        self,
        authors: Authors,
        timestamp: Timestamp,
        prefix: Option<Subject>,
        source_hash: Option<RecordId>,
    ) -> Result<Edition, InputRefusal> {
        let edition = Edition {
            authors,
            timestamp,
            date: required(self.date, "date", TIME)?,
            source_hash,
            prefix,
            predicates: required(self.predicates, "predicates", NAMES)?,
            periods: required(self.periods, "periods", NAMES)?,
            except: self.except.unwrap_or_default(),
        };
        match edition.is_well_formed() {
            true => Ok(edition),
            false => Err(JsonPath::Field("prefix").refuse(RefusalCode::UnknownValue, PREFIX)),
        }
    }
}

/// Parses a non-empty set. It is signed as written, so it must already be strictly ascending.
pub(super) fn ascending<T: Ord>(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
    expected: &'static str,
    read: impl Fn(&mut JsonReader<'_>, JsonPath<'_>, usize) -> Result<T, InputRefusal>,
) -> Result<BTreeSet<T>, InputRefusal> {
    let items = list(reader, path, expected, read)?;
    match items.is_sorted_by(|one, next| one < next) {
        true => Ok(items.into_iter().collect()),
        false => Err(path.refuse(RefusalCode::UnknownValue, expected)),
    }
}
