//! The spellings of units that have one meaning, and their sizes.

use super::size::BaseQuantity::{
    Amount, Calendar, Current, Data, Energy, Force, Frequency, Length, Mass, Power, Pressure,
    Share, Time, Voltage,
};
use super::size::UnitSize;

/// The prefixes of the metric system and of bytes: symbol, name, factor and power of ten.
const PREFIXES: [(&str, &str, f64, i32); 20] = [
    ("", "", 1.0, 0),
    ("p", "pico", 1.0, -12),
    ("n", "nano", 1.0, -9),
    ("µ", "micro", 1.0, -6),
    ("μ", "micro", 1.0, -6),
    ("u", "micro", 1.0, -6),
    ("m", "milli", 1.0, -3),
    ("c", "centi", 1.0, -2),
    ("d", "deci", 1.0, -1),
    ("h", "hecto", 1.0, 2),
    ("k", "kilo", 1.0, 3),
    ("M", "mega", 1.0, 6),
    ("G", "giga", 1.0, 9),
    ("T", "tera", 1.0, 12),
    ("P", "peta", 1.0, 15),
    ("E", "exa", 1.0, 18),
    ("Ki", "kibi", 1_024.0, 0),
    ("Mi", "mebi", 1_048_576.0, 0),
    ("Gi", "gibi", 1_073_741_824.0, 0),
    ("Ti", "tebi", 1_099_511_627_776.0, 0),
];

/// Units that take a prefix: size, names, symbols, and the prefixes allowed on the symbols. `Mg`
/// and `ML` are left out, because they often mean `mg` and `mL`.
const PREFIXED: [(UnitSize, &[&str], &[&str], &str); 15] = [
    (
        Mass.of(1.0),
        &["gram", "gramme"],
        &["g"],
        "pico nano micro milli kilo",
    ),
    (
        Length.of(1.0),
        &["meter", "metre"],
        &["m"],
        "micro milli centi deci kilo",
    ),
    (
        Length.metric(-1).raised(3),
        &["liter", "litre"],
        &["L", "l"],
        "micro milli centi deci hecto kilo",
    ),
    (Time.of(1.0), &["second"], &["s"], "nano micro milli"),
    (Mass.metric(6), &["tonne"], &["t"], "kilo mega giga"),
    (
        Power.of(1.0),
        &["watt"],
        &["W"],
        "milli kilo mega giga tera",
    ),
    (
        WATT_HOUR,
        &["watt hour", "watt-hour"],
        &["Wh"],
        "kilo mega giga tera",
    ),
    (
        Energy.of(1.0),
        &["joule"],
        &["J"],
        "kilo mega giga tera peta exa",
    ),
    (
        Pressure.of(1.0),
        &["pascal"],
        &["Pa"],
        "hecto kilo mega giga",
    ),
    (Frequency.of(1.0), &["hertz"], &["Hz"], "kilo mega giga"),
    (Voltage.of(1.0), &["volt"], &["V"], "milli kilo"),
    (Current.of(1.0), &["ampere"], &["A"], "micro milli kilo"),
    (Force.of(1.0), &["newton"], &["N"], "kilo"),
    (Amount.of(1.0), &["mole"], &["mol"], "pico nano micro milli"),
    (
        Data.of(1.0),
        &["byte"],
        &["B"],
        "kilo mega giga tera peta kibi mebi gibi tebi",
    ),
];

const POUND: UnitSize = Mass.of(453.592_37);
pub(super) const OUNCE: UnitSize = POUND.times(1.0 / 16.0, 0);
const INCH: UnitSize = Length.of(254.0).times(1.0, -4);
const FOOT: UnitSize = INCH.times(12.0, 0);
const WATT_HOUR: UnitSize = Energy.of(3_600.0);
const CELSIUS: UnitSize = UnitSize::temperature(1.0, 0.0);
const FAHRENHEIT: UnitSize = UnitSize::temperature(5.0 / 9.0, 32.0);
const KELVIN: UnitSize = UnitSize::temperature(1.0, 273.15);

/// Other units, with their spellings in lower case and in the singular.
const NAMED: [(UnitSize, &[&str]); 38] = [
    (Mass.metric(3), &["kg", "kilo"]),
    (Mass.metric(-6), &["mcg"]),
    (Length.metric(3), &["km"]),
    (Length.metric(-2), &["cm"]),
    (POUND, &["lb", "pound"]),
    (OUNCE, &["oz", "ounce"]),
    (Mass.of(31.103_476_8), &["ozt", "troy oz", "troy ounce"]),
    (POUND.times(14.0, 0), &["stone"]),
    (Mass.metric(6), &["metric ton", "metric tonne"]),
    (POUND.times(2.0, 3), &["short ton"]),
    (INCH, &["in", "inch", "inches"]),
    (FOOT, &["ft", "foot", "feet"]),
    (FOOT.times(3.0, 0), &["yd", "yard"]),
    (FOOT.times(5_280.0, 0), &["mi", "mile"]),
    (Length.of(1_852.0), &["nmi", "nautical mile"]),
    (Length.metric(2).raised(2), &["ha", "hectare"]),
    (FOOT.raised(2).times(43_560.0, 0), &["acre"]),
    (INCH.raised(3).times(231.0, 0), &["us gal", "us gallon"]),
    (Time.of(1.0), &["sec"]),
    (Time.of(60.0), &["min", "minute"]),
    (Time.of(3_600.0), &["h", "hr", "hour"]),
    (Time.of(86_400.0), &["d", "day"]),
    (Time.of(604_800.0), &["wk", "week"]),
    (Calendar.of(1.0), &["month"]),
    (Calendar.of(12.0), &["yr", "year"]),
    (
        CELSIUS,
        &[
            "°c",
            "° c",
            "ºc",
            "℃",
            "degc",
            "deg c",
            "degrees c",
            "celsius",
            "degrees celsius",
        ],
    ),
    (
        FAHRENHEIT,
        &[
            "°f",
            "° f",
            "ºf",
            "℉",
            "degf",
            "deg f",
            "degrees f",
            "fahrenheit",
            "degrees fahrenheit",
        ],
    ),
    (KELVIN, &["kelvin"]),
    (Energy.of(4_184.0), &["kcal", "kilocalorie"]),
    (WATT_HOUR.times(1.0, 3), &["kwh"]),
    (Pressure.metric(5), &["bar"]),
    (Pressure.metric(2), &["mbar", "millibar"]),
    (Pressure.of(101_325.0), &["atm"]),
    (Pressure.of(6_894.757_293_168_362), &["psi"]),
    (Pressure.of(133.322_387_415), &["mmhg", "mm hg"]),
    (Share.metric(-2), &["%", "percent", "pct"]),
    (Share.metric(-3), &["‰", "permille"]),
    (Share.metric(-6), &["ppm"]),
];

/// Single letters that are read as temperature units when converted to another temperature.
const TEMPERATURES: [(&str, UnitSize); 3] = [("C", CELSIUS), ("F", FAHRENHEIT), ("K", KELVIN)];

/// Ambiguous unit names, which have several possible sizes, in lower case and singular.
const AMBIGUOUS: [&str; 19] = [
    "ton", "mt", "pt", "pint", "gal", "gallon", "qt", "quart", "cup", "fl oz", "cwt", "cal",
    "calorie", "nm", "kb", "k", "m", "mm", "b",
];

/// The items of Wikidata that are common units.
const WIKIDATA: [(&str, &str); 20] = [
    ("Q11570", "kg"),
    ("Q41803", "g"),
    ("Q3241121", "mg"),
    ("Q191118", "tonnes"),
    ("Q100995", "lb"),
    ("Q11573", "m"),
    ("Q828224", "km"),
    ("Q174728", "cm"),
    ("Q174789", "mm"),
    ("Q3710", "ft"),
    ("Q218593", "in"),
    ("Q253276", "mi"),
    ("Q25343", "m²"),
    ("Q712226", "km²"),
    ("Q232291", "mi²"),
    ("Q35852", "ha"),
    ("Q11574", "s"),
    ("Q7727", "min"),
    ("Q25267", "°C"),
    ("Q11229", "%"),
];

const CURRENCY_SIGNS: [char; 8] = ['$', '€', '£', '¥', '₹', '₩', '₽', '₺'];
const CURRENCY_CODES: [&str; 28] = [
    "USD", "EUR", "GBP", "JPY", "CNY", "RMB", "INR", "CHF", "CAD", "AUD", "NZD", "HKD", "SGD",
    "SEK", "NOK", "DKK", "PLN", "CZK", "HUF", "RUB", "TRY", "BRL", "MXN", "ZAR", "KRW", "IDR",
    "LCU", "SDR",
];
/// Other spellings of a currency. A `$` alone may be any dollar.
const CURRENCY_NAMES: [(&str, &[&str]); 3] = [
    (
        "USD",
        &["usd", "us$", "$us", "us $", "us dollar", "u.s. dollar"],
    ),
    ("EUR", &["eur", "€", "euro"]),
    ("GBP", &["gbp", "£", "pounds sterling"]),
];

/// The size of a unit, which may be squared or cubed.
pub(super) fn size(text: &str) -> Option<UnitSize> {
    let powers = [
        (2, ["square ", "sq. ", "sq.", "sq ", "sq"], ["^2", "²", "2"]),
        (3, ["cubic ", "cu. ", "cu.", "cu ", "cb"], ["^3", "³", "3"]),
    ];
    let raised = powers.iter().find_map(|(power, before, behind)| {
        let before = before.iter().filter_map(|word| without_prefix(text, word));
        let behind = behind.iter().filter_map(|sign| text.strip_suffix(sign));
        let base = before.chain(behind).find_map(simple)?;
        (!base.is_temperature()).then(|| base.raised(*power))
    });
    simple(text).or(raised)
}

/// Whether a text is a unit with several possible sizes, or a letter that may be a scale.
pub(super) fn is_ambiguous(text: &str) -> bool {
    is_among(&AMBIGUOUS, &lowered(text))
}

/// The symbol of the unit that a Wikidata entity URL identifies.
pub(super) fn of_wikidata(address: &str) -> Option<&'static str> {
    let (_, item) = address.split_once("://www.wikidata.org/entity/")?;
    let (_, symbol) = WIKIDATA.iter().find(|(known, _)| *known == item)?;
    Some(symbol)
}

/// Whether a word is a currency: `€`, `US$`, `CHF`.
pub(super) fn is_currency(word: &str) -> bool {
    let is_country =
        |text: &str| text.len() <= 2 && text.bytes().all(|one| one.is_ascii_uppercase());
    word.strip_suffix(CURRENCY_SIGNS).is_some_and(is_country)
        || CURRENCY_CODES.contains(&word)
        || currency_code(word).is_some()
}

/// Maps a known spelling of a currency, such as `€`, to its code.
pub(super) fn currency_code(text: &str) -> Option<&'static str> {
    let text = lowered(text);
    let (code, _) = (CURRENCY_NAMES.iter()).find(|(_, names)| is_among(names, &text))?;
    Some(code)
}

fn simple(text: &str) -> Option<UnitSize> {
    let lower = lowered(text);
    let prefixed = PREFIXES.iter().find_map(|(short, long, factor, power)| {
        let symbol = text.strip_prefix(short);
        let name = lower.strip_prefix(long);
        let (size, ..) = PREFIXED.iter().find(|(_, names, symbols, taken)| {
            let is_taken = || long.is_empty() || taken.split(' ').any(|one| one == *long);
            symbol.is_some_and(|symbol| symbols.contains(&symbol) && is_taken())
                || name.is_some_and(|name| is_among(names, name))
        })?;
        Some(size.times(*factor, *power))
    });
    prefixed.or_else(|| {
        let named = NAMED.iter().find(|(_, names)| is_among(names, &lower));
        let letter = TEMPERATURES.iter().find(|(letter, _)| *letter == text);
        (named.map(|(size, _)| *size)).or(letter.map(|(_, size)| *size))
    })
}

/// Normalises a name for table lookup: lower case, without trailing dots.
fn lowered(text: &str) -> String {
    text.trim_end_matches('.').to_lowercase()
}

/// Whether a [`lowered`] text is one of `names`, or the plural of one longer than a letter.
fn is_among(names: &[&str], text: &str) -> bool {
    let singular = text.strip_suffix('s').filter(|singular| singular.len() > 1);
    names.contains(&text) || singular.is_some_and(|singular| names.contains(&singular))
}

/// Strips `prefix` from `text`, ignoring ASCII case.
pub(super) fn without_prefix<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    let (head, rest) = text.split_at_checked(prefix.len())?;
    head.eq_ignore_ascii_case(prefix).then_some(rest)
}
