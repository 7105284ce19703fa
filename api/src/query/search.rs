//! The parameters of searches.

use super::{
    CountQuery, QueryDigest, QueryParameters, SearchCursor, SearchQuery, UnembeddedQuery, declared,
    follows_aliases, limit, named_lens, near, plan, refuse,
};
use crate::database::{CountPlan, QueryPlan, SearchPlan, UnembeddedPlan};
use crate::problem::RequestFault;
use crate::settings::ApiSettings;
use api_types::access::SubjectScope;
use api_types::time;
use dates::ReadDay;
use model::comparison::{AmountRange, Quantity};
use model::record::{ModelName, Predicate, Subject, Vector};
use model::search::{ClaimSearch, CountedField, SubjectPart};
use model::{AgentId, RecordId, RefusalCode, Stamp};
use std::num::NonZeroUsize;

/// The default number of questions on a page of search results.
const FOUND_DEFAULT: NonZeroUsize = NonZeroUsize::new(10).unwrap();
/// The maximum number of questions on a page of search results, each of which must be resolved.
const FOUND_MAX: usize = 100;
const MS_A_DAY: i64 = 86_400_000;
const ID_CHARS: usize = 64;

/// A search, and how its matches are answered.
#[derive(Debug)]
pub(crate) struct SearchRequest {
    pub(crate) plan: SearchPlan,
    /// The options for resolving each matching question.
    pub(crate) terms: QueryPlan,
    pub(crate) digest: QueryDigest,
    /// The parameters as the client sent them.
    pub(crate) parameters: QueryParameters,
}

/// Reads the query string of a search.
pub(crate) fn search(
    query: Option<&str>,
    settings: &ApiSettings,
) -> Result<SearchRequest, RequestFault> {
    let parameters = QueryParameters::parse(query, SearchQuery::NAMES)?;
    let lens = named_lens(&parameters)?;
    let mut varying = vec![
        declared::LENS,
        declared::LIMIT,
        declared::NAMES,
        declared::WAIT,
        declared::CURSOR,
    ];
    // A client embeds the words again for each page, and a model's last digits may vary.
    if parameters.text(declared::Q).is_some() && parameters.text(declared::MODEL).is_some() {
        varying.push(declared::VECTOR);
    }
    let same_search = parameters.sorted_without(&varying);
    let digest = QueryDigest::of("search", &same_search);
    let cursor = match parameters.text(declared::CURSOR) {
        Some(text) => Some(SearchCursor::parse(text, &digest).ok_or(RequestFault::Cursor)?),
        None => None,
    };
    let limit = match parameters.text(declared::LIMIT) {
        None => FOUND_DEFAULT,
        Some(_) => limit(&parameters, settings)?,
    };
    let limit = limit.min(NonZeroUsize::new(FOUND_MAX).unwrap_or(limit));
    let mut terms = plan(&parameters, lens, NonZeroUsize::MIN)?;
    terms.as_of = cursor.as_ref().map(|cursor| cursor.as_of).or(terms.as_of);
    terms.selection.follow_aliases = follows_aliases(&parameters)?;
    Ok(SearchRequest {
        plan: SearchPlan {
            search: ClaimSearch {
                near: near(&parameters, 0)?,
                until: terms.as_of,
                below: cursor.as_ref().map(|cursor| cursor.below),
                ..claims(&parameters)?
            },
            amounts: amounts(&parameters)?,
            limit,
            weights: cursor.and_then(|cursor| cursor.weights),
            waits: waits(&parameters)?,
            aliases: (terms.selection.follow_aliases).then_some(SubjectScope::Every),
        },
        terms,
        digest,
        parameters,
    })
}

/// Parses the query string of `GET /v1/terms`.
pub(crate) fn count(
    query: Option<&str>,
    settings: &ApiSettings,
) -> Result<CountPlan, RequestFault> {
    let parameters = QueryParameters::parse(query, CountQuery::NAMES)?;
    let field = parameters.value(declared::BY, CountedField::from_word)?;
    if amounts(&parameters)?.is_some() {
        let expected = "a number without a unit: counting claims does not convert units";
        return Err(refuse(RefusalCode::UnknownValue, "min", expected));
    }
    Ok(CountPlan {
        search: claims(&parameters)?,
        field: match field.unwrap_or(CountedField::Predicate) {
            CountedField::Prefix(_) => {
                let bytes = parameters.text(declared::PREFIX).map_or(0, str::len);
                CountedField::Prefix(bytes.try_into().unwrap_or(u16::MAX))
            }
            field @ (CountedField::Subject
            | CountedField::Predicate
            | CountedField::Agent
            | CountedField::Source) => field,
        },
        after: parameters
            .text(declared::AFTER)
            .unwrap_or_default()
            .to_owned(),
        limit: limit(&parameters, settings)?,
        waits: waits(&parameters)?,
    })
}

/// Parses the query string of `GET /v1/unembedded`. Also returns the digest for its cursors.
pub(crate) fn unembedded(
    query: Option<&str>,
    settings: &ApiSettings,
) -> Result<(UnembeddedPlan, QueryDigest), RequestFault> {
    let parameters = QueryParameters::parse(query, UnembeddedQuery::NAMES)?;
    let model = parameters.field(declared::MODEL, |text| ModelName::new(text))?;
    let missing = || refuse(RefusalCode::MissingField, "model", "the name of a model");
    let same_list = parameters.sorted_without(&[declared::LIMIT, declared::CURSOR]);
    let digest = QueryDigest::of("unembedded", &same_list);
    let cursor = match parameters.text(declared::CURSOR) {
        Some(text) => Some(SearchCursor::parse(text, &digest).ok_or(RequestFault::Cursor)?),
        None => None,
    };
    let plan = UnembeddedPlan {
        model: model.ok_or_else(missing)?,
        dimensions: parameters.value(declared::DIMENSIONS, dimensions)?,
        is_writable_only: parameters.is_wanted(declared::WRITABLE)?,
        waits: waits(&parameters)?,
        search: ClaimSearch {
            subjects: subjects(&parameters)?,
            below: cursor.map(|cursor| cursor.below),
            ..ClaimSearch::default()
        },
        limit: limit(&parameters, settings)?,
    };
    Ok((plan, digest))
}

fn dimensions(text: &str) -> Option<u32> {
    let count: u32 = text.parse().ok()?;
    (1..=Vector::COUNT_MAX)
        .contains(&(count as usize))
        .then_some(count)
}

fn waits(parameters: &QueryParameters) -> Result<bool, RequestFault> {
    Ok(parameters.text(declared::WAIT).is_none() || parameters.is_wanted(declared::WAIT)?)
}

/// Parses the conditions that claims must match.
fn claims(parameters: &QueryParameters) -> Result<ClaimSearch, RequestFault> {
    let words = parameters.text(declared::Q).unwrap_or_default();
    if words.len() > ClaimSearch::WORDS_BYTES_MAX {
        return Err(refuse(RefusalCode::TooLarge, "q", "at most 1,024 bytes"));
    }
    let subjects = subjects(parameters)?;
    let agent = parameters.value(declared::AGENT, AgentId::from_hex)?;
    let source = parameters.value(declared::SOURCE, RecordId::from_hex)?;
    let since = parameters.time(declared::SINCE, time::moment)?;
    let (numbers, dates) = range(parameters)?;
    let ids = parameters.value(declared::ID, ids)?;
    Ok(ClaimSearch {
        ids: Vec::from_iter(ids),
        words: words.to_owned(),
        subjects,
        predicate: parameters.field(declared::PREDICATE, |text| Predicate::new(text))?,
        agent,
        source,
        numbers,
        dates,
        after: since.map_or(Stamp::ZERO, |since| {
            Stamp::end_of_ms(since.ms().saturating_sub(1))
        }),
        ..ClaimSearch::default()
    })
}

/// Parses `subject` or `prefix`; empty if neither is given.
pub(super) fn subjects(parameters: &QueryParameters) -> Result<Vec<SubjectPart>, RequestFault> {
    let subject = parameters.field(declared::SUBJECT, |text| Subject::new(text))?;
    let prefix = parameters.field(declared::PREFIX, |text| Subject::new(text))?;
    if subject.is_some() && prefix.is_some() {
        let expected = "either `subject` or `prefix`";
        return Err(refuse(RefusalCode::UnknownField, "prefix", expected));
    }
    let whole_segments = parameters.is_wanted(declared::SEGMENTS)?;
    Ok(match prefix {
        Some(prefix) => SubjectPart::under(&prefix, whole_segments),
        None => Vec::from_iter(subject.map(SubjectPart::One)),
    })
}

/// Returns the smallest and largest id with the given hex prefix.
fn ids(begin: &str) -> Option<[RecordId; 2]> {
    let is_hex = begin
        .bytes()
        .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let end = |rest: char| {
        let rest = std::iter::repeat_n(rest, ID_CHARS.checked_sub(begin.len())?);
        RecordId::from_hex(&begin.chars().chain(rest).collect::<String>())
    };
    (is_hex && begin.len() >= 4).then_some(())?;
    Some([end('0')?, end('f')?])
}

/// The parsed `min` or `max` bound of a search.
#[derive(Clone, Copy)]
enum RangeEnd {
    Number(f64),
    /// The first and last millisecond of a day or a moment.
    Date(i64, i64),
}

type Ranges = (Option<[f64; 2]>, Option<[i64; 2]>);

/// The range of values that `min` and `max` stand for: of numbers, or of times.
fn range(parameters: &QueryParameters) -> Result<Ranges, RequestFault> {
    if amounts(parameters)?.is_some() {
        return Ok((Some([f64::NEG_INFINITY, f64::INFINITY]), None));
    }
    let end = |parameter| parameters.time(parameter, range_end);
    Ok(match (end(declared::MIN)?, end(declared::MAX)?) {
        (None, None) => (None, None),
        (Some(RangeEnd::Number(first)), None) => (Some([first, f64::INFINITY]), None),
        (None, Some(RangeEnd::Number(last))) => (Some([f64::NEG_INFINITY, last]), None),
        (Some(RangeEnd::Number(first)), Some(RangeEnd::Number(last))) => {
            (Some([first, last]), None)
        }
        (Some(RangeEnd::Date(first, _)), None) => (None, Some([first, i64::MAX])),
        (None, Some(RangeEnd::Date(_, last))) => (None, Some([i64::MIN, last])),
        (Some(RangeEnd::Date(first, _)), Some(RangeEnd::Date(_, last))) => {
            (None, Some([first, last]))
        }
        (Some(_), Some(_)) => {
            let expected = "two numbers, or two days or times";
            return Err(refuse(RefusalCode::OutOfRange, "max", expected));
        }
    })
}

/// Parses `min` and `max` as a range of quantities; `None` if neither has a unit.
fn amounts(parameters: &QueryParameters) -> Result<Option<AmountRange>, RequestFault> {
    let texts = [declared::MIN, declared::MAX]
        .into_iter()
        .filter_map(|name| parameters.text(name));
    let mut others = texts.filter(|text| range_end(text).is_none());
    let Some(Quantity { unit, .. }) = others.find_map(Quantity::parse) else {
        return Ok(None);
    };
    let predicate = parameters.text(declared::PREDICATE).unwrap_or_default();
    let end = |name| {
        let expected = "a number; `min` and `max` must have compatible units";
        parameters.get(
            name,
            RefusalCode::OutOfRange,
            expected,
            |text| match range_end(text) {
                Some(RangeEnd::Number(number)) => Some(number),
                Some(RangeEnd::Date(..)) => None,
                None => Quantity::parse(text)?.in_unit(predicate, unit),
            },
        )
    };
    Ok(Some(AmountRange {
        ends: [
            end(declared::MIN.name)?.unwrap_or(f64::NEG_INFINITY),
            end(declared::MAX.name)?.unwrap_or(f64::INFINITY),
        ],
        unit: unit.to_owned(),
    }))
}

fn range_end(text: &str) -> Option<RangeEnd> {
    if let Ok(number) = text.parse::<f64>() {
        return Some(RangeEnd::Number(number)).filter(|_| number.is_finite());
    }
    if let Ok(time) = text.parse::<jiff::Timestamp>() {
        let ms = time.as_millisecond();
        return Some(RangeEnd::Date(ms, ms));
    }
    let ReadDay::Day(day) = dates::day(text, None)? else {
        return None;
    };
    let begins = day.to_zoned(jiff::tz::TimeZone::UTC).ok()?.timestamp();
    let begins = begins.as_millisecond();
    Some(RangeEnd::Date(begins, begins + MS_A_DAY - 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn searched(query: &str) -> Result<ClaimSearch, String> {
        match search(Some(query), &ApiSettings::default()) {
            Ok(request) => Ok(request.plan.search),
            Err(RequestFault::Parameter(refusal)) => Err(refusal.field.into_owned()),
            Err(other) => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_range_is_one_of_numbers_or_of_times() {
        const DAY: i64 = MS_A_DAY;
        for (query, numbers, dates) in [
            ("q=a", None, None),
            ("min=-1.5", Some([-1.5, f64::INFINITY]), None),
            ("min=1&max=2e3", Some([1.0, 2_000.0]), None),
            ("max=1970-01-02", None, Some([i64::MIN, 2 * DAY - 1])),
            (
                "min=1969-12-31&max=1970-01-01T00:00:01Z",
                None,
                Some([-DAY, 1_000]),
            ),
        ] {
            let search = searched(query).unwrap();
            assert_eq!((search.numbers, search.dates), (numbers, dates), "{query}");
        }
        for (query, field) in [
            ("min=1&max=1970-01-01", "max"),
            ("min=inf", "min"),
            ("min=1kg&max=2m", "max"),
            ("max=soon", "max"),
            ("since=soon", "since"),
            ("subject=a&prefix=a", "prefix"),
            ("words=a", "words"),
        ] {
            assert_eq!(searched(query), Err(field.to_owned()), "{query}");
        }
    }

    #[test]
    fn since_a_date_means_after_the_last_stamp_of_the_day_before() {
        let search = searched("since=2026-12-22").unwrap();
        assert_eq!(search.after, Stamp::end_of_ms(1_797_897_600_000 - 1));
    }
}
