//! Profiles the columns: which kind of value each holds, and how often its values repeat.

use crate::headers::HeaderMeaning;
use crate::subjects::RowSubject;
use crate::table::{FinishedTable, StatedValue, TableCell};
use crate::words::TextWord;
use std::collections::{BTreeMap, BTreeSet};

/// Minimum share of a column's values that must have a shape for the column to have it.
const SHAPE_SHARE_MIN: f32 = 0.8;
/// Minimum digits for whole numbers of equal length to count as codes.
const CODE_DIGITS_MIN: u32 = 5;
/// Maximum bytes of a code with digits, which is the length of a UUID, and of one without.
const CODE_BYTES_MAX: [usize; 2] = [36, 8];
/// Minimum mean number of words for texts to count as titles, and as prose.
const TITLE_WORDS_MIN: f32 = 5.0;
const PROSE_WORDS_MIN: f32 = 14.0;
/// Minimum share of repeated values for texts to count as categories.
const CATEGORY_REPEATS_MIN: f32 = 0.75;
/// Maximum share of repeated values in a key.
pub(crate) const KEY_REPEATS_MAX: f32 = 0.1;
/// Minimum rows with one value for a column to count as constant.
const CONSTANT_ROWS_MIN: f32 = 3.0;
/// A column with this many different values helps to identify a row, even if all of them repeat.
const VARIED_VALUES_MIN: usize = 60;
/// Whole numbers number their rows if they take at least this share of the numbers in their range.
const COUNTER_DENSITY_MIN: f64 = 0.3;
/// Column names that say nothing about whose ids they hold.
const BARE_ID_NAMES: [&str; 10] = [
    "id", "key", "no", "nr", "number", "row", "index", "pk", "uuid", "guid",
];
/// The last words of the names of columns whose numbers are codes.
const CODE_WORDS: [&str; 9] = [
    "id", "key", "no", "nr", "code", "zip", "postcode", "sku", "numeric",
];
const COORDINATE_WORDS: [&str; 6] = ["lat", "latitude", "lon", "lng", "long", "longitude"];

/// The written form of one value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValueShape {
    WholeNumber,
    Fraction,
    /// A date as it is stored, like 2026-12-22.
    Day,
    /// One short word with a digit or in capitals.
    Code,
    Text,
}

/// The kind of values in a column. It decides how they are compared, and how much a difference
/// weighs before anything is learned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ColumnKind {
    /// Codes, which are equal, mistyped or different, and the dates of a calendar.
    Code,
    /// Latitudes or longitudes.
    Coordinate,
    /// Figures and dates, which sources may measure differently.
    Measure,
    /// Texts that many rows share.
    Category,
    /// Texts of a few words, which sources mostly write alike.
    Name,
    /// Texts like the titles of products, to which each source adds words of its own.
    Title,
    /// Long texts, which each source words differently.
    Prose,
}

/// The profile of one source's values in one column.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ColumnProfile {
    count: f32,
    /// The number of values of each [`ValueShape`].
    shapes: [f32; 5],
    words: f32,
    /// The number of whole numbers that are codes, by their length or their column's name.
    numeric_codes: f32,
    is_coordinate: bool,
    /// The number of different values.
    distinct: usize,
    pub(crate) meaning: HeaderMeaning,
    /// Whether the values are dates that identify the rows, alone or with a category, in a source
    /// where no name or code does.
    pub(crate) is_calendar: bool,
    /// The share of the values that another row has too.
    pub(crate) repeats: f32,
    /// Whether the values may be the source's own numbering, which other sources have by chance.
    pub(crate) may_be_own_ids: bool,
    /// Whether the column is only called `id`, or the like.
    pub(crate) has_bare_id_name: bool,
}

/// The profiles of all columns, by column and source.
pub(crate) struct ColumnProfiles(BTreeMap<[u32; 2], ColumnProfile>);

impl ValueShape {
    pub(crate) fn of(value: StatedValue<'_>, number: Option<f64>) -> Self {
        let text = match (value, number) {
            (_, Some(number)) if number.fract() == 0.0 => return Self::WholeNumber,
            (StatedValue::Text(text), None) => text,
            _ => return Self::Fraction,
        };
        let has_digit = text.contains(char::is_numeric);
        let is_word = !text.contains(char::is_whitespace)
            && text.len() <= CODE_BYTES_MAX[usize::from(!has_digit)];
        let is_capitals = text.contains(char::is_uppercase) && !text.contains(char::is_lowercase);
        match text.as_bytes() {
            [b'1' | b'2', _, _, _, b'-', _, _, b'-', _, _, ..] => Self::Day,
            _ if is_word && (has_digit || is_capitals) => Self::Code,
            _ => Self::Text,
        }
    }
}

impl ColumnProfiles {
    /// Profiles a table. `names` has the words of each column's name.
    pub(crate) fn of(
        table: &FinishedTable,
        names: &[Box<[TextWord]>],
        subjects: &[RowSubject],
    ) -> Self {
        let mut columns = BTreeMap::<_, Vec<_>>::new();
        for cell in table.rows.iter().flat_map(|row| &row.cells) {
            let cells = columns.entry([cell.column, cell.source]).or_default();
            cells.push(cell);
        }
        let profile = |(place, cells): ([u32; 2], Vec<_>)| {
            let name = &names[place[0] as usize];
            let mut name = Vec::from_iter(name.iter().map(|it| table.vocabulary.text(it)));
            // A merge names a source's own ids after the source, like `atlas_id`.
            let source = table.sources[place[1] as usize].split('-');
            if let [start @ .., _] = &*name
                && start.iter().copied().eq(source)
            {
                name.drain(..name.len() - 1);
            }
            (place, ColumnProfile::of(&cells, &name))
        };
        let mut profiles = BTreeMap::from_iter(columns.into_iter().map(profile));
        let sizes = table.source_sizes();
        let naming =
            (profiles.iter()).filter(|([_, source], it)| it.names_rows(sizes[*source as usize]));
        let named_sources = BTreeSet::from_iter(naming.map(|([_, source], _)| *source));
        let named_rows = table
            .rows
            .iter()
            .zip(subjects)
            .filter(|(_, it)| !it.name.is_empty());
        let named_sources =
            &named_sources | &named_rows.map(|(row, _)| row.sources.first()).collect();
        for ([_, source], profile) in &mut profiles {
            profile.is_calendar = !named_sources.contains(source)
                && (profile.is_unique() || profile.is_category() && profile.distinct > 1)
                && profile.meaning == HeaderMeaning::Unknown
                && profile.shapes[ValueShape::Day as usize] >= SHAPE_SHARE_MIN * profile.count;
        }
        Self(profiles)
    }

    pub(crate) fn of_cell(&self, cell: &TableCell) -> &ColumnProfile {
        &self.0[&[cell.column, cell.source]]
    }

    /// The profiles of a column, each with its source.
    pub(crate) fn of_column(&self, column: u32) -> impl Iterator<Item = (u32, &ColumnProfile)> {
        let profiles = self.0.range([column, 0]..=[column, u32::MAX]);
        profiles.map(|([_, source], profile)| (*source, profile))
    }

    /// The kind of the values in columns that hold the same attribute.
    pub(crate) fn kind(&self, columns: &[u32]) -> ColumnKind {
        use ValueShape::{Code, Day, Fraction, WholeNumber};
        let profiles = columns.iter().flat_map(|it| self.of_column(*it));
        let profiles = Vec::from_iter(profiles.map(|(_, profile)| profile));
        let share = |of: &dyn Fn(&ColumnProfile) -> f32| {
            let shares = profiles.iter().map(|it| of(it) / it.count);
            shares.sum::<f32>() / profiles.len().max(1) as f32
        };
        let shaped = |shape: ValueShape| share(&|it| it.shapes[shape as usize]);
        let numbers = shaped(WholeNumber) + shaped(Fraction);
        let whole_codes = match profiles.iter().any(|it| it.numeric_codes > 0.0) {
            true if numbers >= SHAPE_SHARE_MIN => shaped(WholeNumber),
            _ => 0.0,
        };
        let is_calendar = profiles.iter().all(|it| it.is_calendar)
            || profiles.iter().any(|it| it.is_calendar && it.is_unique());
        if numbers >= SHAPE_SHARE_MIN && profiles.iter().any(|it| it.is_coordinate) {
            ColumnKind::Coordinate
        } else if shaped(Code) + whole_codes >= SHAPE_SHARE_MIN
            || shaped(Day) >= SHAPE_SHARE_MIN && is_calendar
        {
            ColumnKind::Code
        } else if numbers + shaped(Day) >= SHAPE_SHARE_MIN {
            ColumnKind::Measure
        } else if profiles.iter().all(|it| it.is_category()) {
            ColumnKind::Category
        } else if profiles
            .iter()
            .any(|it| it.words >= PROSE_WORDS_MIN * it.count)
        {
            ColumnKind::Prose
        } else if profiles
            .iter()
            .all(|it| it.words >= TITLE_WORDS_MIN * it.count)
        {
            ColumnKind::Title
        } else {
            ColumnKind::Name
        }
    }
}

impl ColumnProfile {
    fn of(cells: &[&TableCell], name: &[&str]) -> Self {
        let mut profile = Self {
            count: cells.len() as f32,
            is_coordinate: name.iter().any(|it| COORDINATE_WORDS.contains(it)),
            has_bare_id_name: matches!(name, [only] if BARE_ID_NAMES.contains(only)),
            meaning: HeaderMeaning::of(name),
            ..Self::default()
        };
        let mut lengths = BTreeMap::<u32, f32>::new();
        let [mut least, mut most] = [f64::MAX, f64::MIN];
        for cell in cells {
            profile.shapes[cell.shape as usize] += 1.0;
            profile.words += cell.words.len() as f32;
            if let (ValueShape::WholeNumber, Some(number)) = (cell.shape, cell.number) {
                // Amounts are often round, and codes are not.
                let is_round = number % 100.0 == 0.0;
                *lengths.entry(number.log10() as u32 + 1).or_default() += f32::from(!is_round);
                [least, most] = [least.min(number), most.max(number)];
            }
        }
        let mut values = Vec::from_iter(cells.iter().map(|it| (it.period, it.value)));
        values.sort_unstable();
        let equal = values.chunk_by(|one, next| one == next).map(<[_]>::len);
        profile.distinct = equal.clone().count();
        let distinct = profile.distinct as f64;
        profile.repeats = equal.filter(|it| *it > 1).sum::<usize>() as f32 / profile.count;

        let whole = profile.shapes[ValueShape::WholeNumber as usize];
        let is_whole = whole >= SHAPE_SHARE_MIN * profile.count;
        let has_code_name = name.last().is_some_and(|it| CODE_WORDS.contains(it));
        let is_usual = |count: &f32| profile.count >= 20.0 && *count >= 0.93 * profile.count;
        let has_one_length = (lengths.range(CODE_DIGITS_MIN..)).any(|(_, count)| is_usual(count));
        if is_whole && (has_code_name || has_one_length || profile.has_bare_id_name) {
            profile.numeric_codes = whole;
        }
        let is_dense = is_whole && distinct >= COUNTER_DENSITY_MIN * (most - least + 1.0);
        profile.may_be_own_ids = profile.has_bare_id_name
            || is_dense && (has_code_name || profile.is_unique() && distinct > 2.0);
        profile
    }

    /// Whether nearly every row has a value of its own.
    pub(crate) fn is_unique(&self) -> bool {
        self.repeats <= KEY_REPEATS_MAX
    }

    /// Whether most rows share their value with others.
    pub(crate) fn is_category(&self) -> bool {
        self.repeats >= CATEGORY_REPEATS_MIN
    }

    pub(crate) fn is_constant(&self) -> bool {
        self.distinct == 1 && self.count >= CONSTANT_ROWS_MIN
    }

    /// Whether a value narrows the rows down to a small share.
    pub(crate) fn is_varied(&self) -> bool {
        !self.is_category() || self.distinct >= VARIED_VALUES_MIN
    }

    /// Whether the column has a name or a code for most of a source's `rows`.
    fn names_rows(&self, rows: u32) -> bool {
        let [.., codes, texts] = self.shapes;
        let is_id = self.meaning == HeaderMeaning::Id && !self.has_bare_id_name;
        (is_id || 2.0 * (codes + texts) > self.count) && 2 * self.distinct > rows as usize
    }

    /// Whether nearly every row has a text of its own that is no code.
    pub(crate) fn has_unique_texts(&self) -> bool {
        self.is_unique() && self.shapes[ValueShape::Text as usize] >= SHAPE_SHARE_MIN * self.count
    }

    /// Whether most values are numbers.
    pub(crate) fn has_numbers(&self) -> bool {
        let [whole, fractions, ..] = self.shapes;
        2.0 * (whole + fractions) > self.count
    }

    /// Whether a value of this column is unlikely to equal another source's value by chance.
    pub(crate) fn may_identify(&self, cell: &TableCell) -> bool {
        match cell.shape {
            ValueShape::WholeNumber => self.numeric_codes > 0.0 || self.may_be_own_ids,
            ValueShape::Code | ValueShape::Text => cell.quoted.len() > 1,
            ValueShape::Day => true,
            ValueShape::Fraction => false,
        }
    }
}
