//! Counts the joined rows in which two similar columns have different values.
//!
//! Similar figures may be rival estimates, or the figures of two years. Only equal ones show that
//! two columns hold one thing.

use crate::comparison::RowComparer;
use crate::table::{PeriodEnds, TableCell};

/// The most decimal places to which a number is taken to be rounded.
const PLACES_MAX: i32 = 12;

/// How a column compares with that of another source, in the rows that both sources have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnDifference {
    /// The other source.
    pub source: String,
    /// The number of pairs of values, of which there is one for each joined row and period. Pairs
    /// of zeros are left out, since any two sparse counts have them.
    pub compared: u64,
    /// The number of pairs whose values differ by more than their spelling or their rounding.
    pub differing: u64,
    /// Whether one of the two sources has many rows for one row of the other.
    pub is_look_up: bool,
}

/// Compares two columns in pairs of rows. Returns for each pair of values whether they differ.
pub(crate) fn differences<'a>(
    comparer: &'a RowComparer,
    twins: &'a [[u32; 2]],
    [own, other]: [u32; 2],
) -> impl Iterator<Item = bool> + 'a {
    let rows = &comparer.table.rows;
    let both_ways = twins
        .iter()
        .flat_map(|&[row, twin]| [Some([row, twin]), (row != twin).then_some([twin, row])]);
    both_ways.flatten().flat_map(move |pair| {
        let [row, twin] = pair.map(|it| &rows[it as usize]);
        let pairs = row.cells_of(own).filter_map(move |cell| {
            // A year's value would hide those of its quarters, unless their source has it too.
            let nested = || {
                let period = |it: &TableCell| comparer.table.periods[it.period as usize];
                let unpaired = |it: &&TableCell| row.cell((own, it.period)).is_none();
                (twin.cells_of(other).filter(unpaired))
                    .find(|it| are_nested([period(cell), period(it)]))
            };
            Some([cell, twin.cell((other, cell.period)).or_else(nested)?])
        });
        let telling = pairs.filter(|pair| pair.iter().any(|it| it.number != Some(0.0)));
        telling.map(|pair| !are_equal(comparer, pair))
    })
}

/// Whether one of two periods lies within the other. Neither may be undated.
fn are_nested([one, other]: [PeriodEnds; 2]) -> bool {
    let contains = |[start, end]: PeriodEnds, [inner_start, inner_end]: PeriodEnds| {
        start <= inner_start && end.is_none_or(|end| inner_end.is_some_and(|it| it <= end))
    };
    ![one, other].contains(&[None; 2]) && (contains(one, other) || contains(other, one))
}

fn are_equal(comparer: &RowComparer, [one, other]: [&TableCell; 2]) -> bool {
    let is_rounded = |cell: &TableCell, exact: &TableCell| {
        let numbers = cell.number.zip(comparer.number_in_unit_of(exact, cell));
        numbers.is_some_and(|(rounded, exact)| is_rounding(rounded, exact, one.unit != other.unit))
    };
    match one.number.and(other.number) {
        _ if one.signs.differ_from(other.signs) => false,
        Some(_) => is_rounded(one, other) || is_rounded(other, one),
        None => one.value == other.value,
    }
}

/// Whether `exact` gives `rounded` if it is rounded to as many decimal places.
fn is_rounding(rounded: f64, exact: f64, is_converted: bool) -> bool {
    let is_whole = |number: f64| (number - number.round()).abs() < 1e-6;
    let mut scales = (0..PLACES_MAX).map(|places| 10_f64.powi(places));
    let scale = scales.find(|scale| is_whole(rounded * scale));
    let step = scale.unwrap_or(10_f64.powi(PLACES_MAX)).recip();
    // Zero is a rounding of any small figure, and a small whole number of many.
    let share_max = if step < 1.0 || is_converted {
        0.01
    } else {
        0.002
    };
    rounded == exact || (rounded - exact).abs() <= (step / 2.0).min(exact.abs() * share_max)
}

#[test]
fn a_number_equals_its_rounding_and_no_figure_near_it() {
    for (rounded, exact, expected) in [
        (1.008, 1.007_94, true),
        (123.0, 123.139, true),
        (0.0, 0.0, true),
        (1000.0, 1004.0, false),
        (1.01, 1.02, false),
        (0.0, 0.04, false),
        (3.0, 3.4, false),
        (120.0, 119.5, false),
        (4.1, 4.137, true),
    ] {
        assert_eq!(
            is_rounding(rounded, exact, false),
            expected,
            "{rounded} {exact}"
        );
    }
    assert!(is_rounding(60.0, 60.35, true));
}
