//! The spellings of units that have one meaning, and the names that the library knows them by.
//!
//! The library is a calculator, and would find a meaning for `pt`, `point` or `score`. So it is
//! given only what is listed here, and never the text of a file.

/// The prefixes of the metric system and of bytes.
const PREFIXES: [(&str, &str); 20] = [
    ("", ""),
    ("p", "pico"),
    ("n", "nano"),
    ("µ", "micro"),
    ("μ", "micro"),
    ("u", "micro"),
    ("m", "milli"),
    ("c", "centi"),
    ("d", "deci"),
    ("h", "hecto"),
    ("k", "kilo"),
    ("M", "mega"),
    ("G", "giga"),
    ("T", "tera"),
    ("P", "peta"),
    ("E", "exa"),
    ("Ki", "kibi"),
    ("Mi", "mebi"),
    ("Gi", "gibi"),
    ("Ti", "tebi"),
];

/// Units that take a prefix: their names, of which the library knows the first; their symbols; and
/// the prefixes of these. `Mg` and `ML` are left out, since they are often `mg` and `mL`.
const PREFIXED: [(&[&str], &[&str], &str); 15] = [
    (&["gram", "gramme"], &["g"], "pico nano micro milli kilo"),
    (&["meter", "metre"], &["m"], "micro milli centi deci kilo"),
    (
        &["liter", "litre"],
        &["L", "l"],
        "micro milli centi deci hecto kilo",
    ),
    (&["second"], &["s"], "nano micro milli"),
    (&["tonne"], &["t"], "kilo mega giga"),
    (&["watt"], &["W"], "milli kilo mega giga tera"),
    (&["watt hour", "watt-hour"], &["Wh"], "kilo mega giga tera"),
    (&["joule"], &["J"], "kilo mega giga tera peta exa"),
    (&["pascal"], &["Pa"], "hecto kilo mega giga"),
    (&["hertz"], &["Hz"], "kilo mega giga"),
    (&["volt"], &["V"], "milli kilo"),
    (&["ampere"], &["A"], "micro milli kilo"),
    (&["newton"], &["N"], "kilo"),
    (&["mole"], &["mol"], "pico nano micro milli"),
    (
        &["byte"],
        &["B"],
        "kilo mega giga tera peta kibi mebi gibi tebi",
    ),
];

/// Other units, with their spellings in lower case and in the singular.
const NAMED: [(&str, &[&str]); 38] = [
    ("kilogram", &["kg", "kilo"]),
    ("microgram", &["mcg"]),
    ("kilometer", &["km"]),
    ("centimeter", &["cm"]),
    ("pound", &["lb", "pound"]),
    ("ounce", &["oz", "ounce"]),
    ("troy_ounce", &["ozt", "troy oz", "troy ounce"]),
    ("stone", &["stone"]),
    ("tonne", &["metric ton", "metric tonne"]),
    ("short_ton", &["short ton"]),
    ("inch", &["in", "inch", "inches"]),
    ("foot", &["ft", "foot", "feet"]),
    ("yard", &["yd", "yard"]),
    ("mile", &["mi", "mile"]),
    ("nautical_mile", &["nmi", "nautical mile"]),
    ("hectare", &["ha", "hectare"]),
    ("acre", &["acre"]),
    ("gallon", &["us gal", "us gallon"]),
    ("second", &["sec"]),
    ("minute", &["min", "minute"]),
    ("hour", &["h", "hr", "hour"]),
    ("day", &["d", "day"]),
    ("week", &["wk", "week"]),
    ("month", &["month"]),
    ("year", &["yr", "year"]),
    (
        "celsius",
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
        "fahrenheit",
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
    ("kelvin", &["kelvin"]),
    ("kcal", &["kcal", "kilocalorie"]),
    ("kilowatt hour", &["kwh"]),
    ("bar", &["bar"]),
    ("millibar", &["mbar", "millibar"]),
    ("atm", &["atm"]),
    ("psi", &["psi"]),
    ("mmHg", &["mmhg", "mm hg"]),
    ("percent", &["%", "percent", "pct"]),
    ("‰", &["‰", "permille"]),
    ("ppm", &["ppm"]),
];

/// Letters that are temperatures, if what they are converted to is one.
const TEMPERATURES: [(&str, &str); 3] = [("C", "celsius"), ("F", "fahrenheit"), ("K", "kelvin")];

/// Units of several sizes, in lower case and in the singular.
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

/// The library's expression for a unit, which may be squared or cubed.
pub(super) fn expression(text: &str) -> Option<String> {
    let powers = [
        (2, ["square ", "sq. ", "sq.", "sq ", "sq"], ["^2", "²", "2"]),
        (3, ["cubic ", "cu. ", "cu.", "cu ", "cb"], ["^3", "³", "3"]),
    ];
    let raised = powers.iter().find_map(|(power, before, behind)| {
        let before = before.iter().filter_map(|word| without_prefix(text, word));
        let behind = behind.iter().filter_map(|sign| text.strip_suffix(sign));
        let base = before.chain(behind).find_map(simple)?;
        (!is_temperature(&base)).then(|| format!("({base})^{power}"))
    });
    simple(text).or(raised)
}

/// Whether an expression is a temperature, whose zero is not that of the others.
pub(super) fn is_temperature(expression: &str) -> bool {
    TEMPERATURES.iter().any(|(_, name)| *name == expression)
}

/// Whether a text is a unit of several sizes, or a letter that may be a scale.
pub(super) fn is_ambiguous(text: &str) -> bool {
    is_among(&AMBIGUOUS, text)
}

/// The symbol of the unit that an address of Wikidata names.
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

/// The code of a currency that has other spellings.
pub(super) fn currency_code(text: &str) -> Option<&'static str> {
    let (code, _) = (CURRENCY_NAMES.iter()).find(|(_, names)| is_among(names, text))?;
    Some(code)
}

fn simple(text: &str) -> Option<String> {
    let prefixed = PREFIXED.iter().find_map(|(names, symbols, taken)| {
        let (_, prefix) = PREFIXES.iter().find(|(short, long)| {
            let is_taken = long.is_empty() || taken.split(' ').any(|one| one == *long);
            let is_symbol = |rest| is_taken && symbols.contains(&rest);
            text.strip_prefix(short).is_some_and(is_symbol)
                || without_prefix(text, long).is_some_and(|rest| is_among(names, rest))
        })?;
        Some(format!("{prefix}{}", names.first()?))
    });
    let named = NAMED.iter().find(|(_, names)| is_among(names, text));
    let letter = TEMPERATURES.iter().find(|(letter, _)| *letter == text);
    let other = (named.map(|(name, _)| *name)).or(letter.map(|(_, name)| *name));
    prefixed.or(other.map(str::to_owned))
}

/// Whether a text is one of these names, in any case, or the plural of one that is no letter.
fn is_among(names: &[&str], text: &str) -> bool {
    let text = text.trim_end_matches('.').to_lowercase();
    let singular = text.strip_suffix('s').filter(|singular| singular.len() > 1);
    names.contains(&text.as_str()) || singular.is_some_and(|singular| names.contains(&singular))
}

/// The rest of a text that begins with `prefix` in any case.
pub(super) fn without_prefix<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    let (head, rest) = text.split_at_checked(prefix.len())?;
    head.eq_ignore_ascii_case(prefix).then_some(rest)
}

/// Every expression that a unit without a power can have.
#[cfg(test)]
pub(super) fn expressions() -> impl Iterator<Item = String> {
    let prefixed = PREFIXED.iter().flat_map(|(names, _, taken)| {
        let prefixes = taken.split(' ').chain([""]);
        prefixes.map(|prefix| format!("{prefix}{}", names[0]))
    });
    prefixed.chain(NAMED.iter().map(|(name, _)| (*name).to_owned()))
}
