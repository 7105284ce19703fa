//! The signs that change the meaning of a value, although its words stay the same.

/// The most letters that a grade like `BBB+` has.
const GRADE_LETTERS_MAX: usize = 3;

/// The most digits that a house number like `4-1` has.
const SHORT_NUMBER_DIGITS_MAX: usize = 3;

/// The telling signs of a text or a unit.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ValueSigns {
    /// A hash of the signs in `AA+`, `AA-`, `C++`, `C#`, `<5` and `No. 4-1`; 0 if there are none.
    grade: u16,
    /// The first sign of a currency, or 0.
    currency: u16,
}

impl ValueSigns {
    pub(crate) fn of(text: &str) -> Self {
        let text = text.trim();
        // Longer numbers, such as those of phones, are grouped in many ways.
        let is_short = text.matches(char::is_numeric).count() <= SHORT_NUMBER_DIGITS_MAX
            && text.contains(char::is_alphabetic);
        let signs = text.char_indices().filter_map(|(at, written)| {
            let (before, after) = (&text[..at], &text[at + written.len_utf8()..]);
            // A grade is a short word that ends the text, or has a remark after it.
            let ends_grade = || {
                let letters = before.trim_end_matches([written, ' ']).chars().rev();
                let length = letters.take_while(|it| it.is_alphabetic()).count();
                let rest = after.trim_start_matches(written);
                (1..=GRADE_LETTERS_MAX).contains(&length)
                    && (rest.is_empty() || rest.starts_with(" ("))
            };
            let is_bound = || {
                let number = after.trim_start_matches([' ', '=']);
                before.is_empty() && number.starts_with(char::is_numeric) && !text.contains('@')
            };
            let is_minus = || is_short && before.is_empty() && after.starts_with(char::is_numeric);
            let begins_second_number = || {
                let previous = before.trim_end_matches(|it: char| !it.is_alphanumeric());
                is_short && previous.len() < before.len() && previous.ends_with(char::is_numeric)
            };
            match written {
                '+' | '#' => ends_grade().then_some(written),
                '-' | '−' | '–' => (ends_grade() || is_minus()).then_some('-'),
                '0'..='9' => begins_second_number().then_some(' '),
                '<' | '≤' => is_bound().then_some('<'),
                '>' | '≥' => is_bound().then_some('>'),
                _ => None,
            }
        });
        let currency = text.chars().find(|it| "$€£¥₹".contains(*it));
        Self {
            grade: signs.fold(0, |hash, sign| {
                hash.wrapping_mul(31).wrapping_add(sign as u16)
            }),
            currency: currency.map_or(0, |it| it as u16),
        }
    }

    /// Whether values with the same words differ. A bare amount may be in any currency.
    pub(crate) fn differ_from(self, other: Self) -> bool {
        let have_currencies = self.currency.min(other.currency) > 0;
        self.grade != other.grade || (have_currencies && self.currency != other.currency)
    }
}

#[test]
fn grades_bounds_and_currencies_tell_values_apart_and_punctuation_does_not() {
    for (one, other, expected) in [
        ("AA+", "AA-", true),
        ("AA+", "AA", true),
        ("C++", "C#", true),
        ("<5", ">5", true),
        ("$5", "€5", true),
        ("$10k-$20k", "10k - 20k", false),
        ("AA+ (stable)", "AA- (stable)", true),
        ("4-1 Park Row", "41 Park Row", true),
        ("4-1 Park Row", "4/1 Park Row", false),
        ("3-4 days", "3 - 4 days", false),
        ("AA-", "AA -", false),
        ("-3 pts", "+3 pts", true),
        ("Tel 555-0100", "Tel 5550100", false),
        ("AA-", "AA−", false),
        ("<=3", "≤3", false),
        ("PO# 1014", "PO 1014", false),
        ("Bank- Hull", "Bank - Hull", false),
        ("1990-", "1990", false),
        ("+44 20", "44 20", false),
        ("Flat #4", "Flat 4", false),
        ("Mining > Fir", "Mining / Fir", false),
        ("<1a@x.org>", "1a@x.org", false),
    ] {
        let differ = ValueSigns::of(one).differ_from(ValueSigns::of(other));
        assert_eq!(differ, expected, "{one} {other}");
    }
}
