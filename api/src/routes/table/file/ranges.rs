//! Range requests and conditional requests, as in RFC 9110, sections 13 and 14.

use crate::problem::RequestFault;
use axum::http::request::Parts;
use axum::http::{Method, Version, header};
use std::ops::Range;

/// The bytes that a request asks for, before the length of the file is known.
#[derive(Clone, Copy)]
pub(super) enum ByteRange {
    /// From `start` up to, but not including, `end`.
    Between { start: usize, end: usize },
    /// This many bytes at the end of the file.
    Last(usize),
}

/// The part of a file that a response carries.
pub(super) enum FilePart {
    Whole,
    Partial(Range<usize>),
    /// The client already has the file.
    Unchanged,
}

impl ByteRange {
    pub(super) const ALL: Self = Self::Between {
        start: 0,
        end: usize::MAX,
    };

    /// Parses the header `Range` of a GET request. Malformed and multiple ranges are ignored.
    pub(super) fn of(head: &Parts) -> Option<Self> {
        let value = head
            .headers
            .get(header::RANGE)
            .filter(|_| head.method == Method::GET)?;
        let (start, end) = match value
            .to_str()
            .ok()?
            .strip_prefix("bytes=")?
            .split_once('-')?
        {
            ("", count) => return count.parse().ok().map(Self::Last),
            (first, "") => (first.parse().ok()?, usize::MAX),
            (first, last) => (
                first.parse().ok()?,
                last.parse::<usize>().ok()?.saturating_add(1),
            ),
        };
        (start < end).then_some(Self::Between { start, end })
    }

    /// The offsets of these bytes in a file of this length.
    pub(super) fn within(self, length: usize) -> Range<usize> {
        match self {
            Self::Between { start, end } => start.min(length)..end.min(length),
            Self::Last(count) => length.saturating_sub(count)..length,
        }
    }
}

impl FilePart {
    /// Evaluates a request's conditions and range, for a file with this `etag` and `length`.
    pub(super) fn of(head: &Parts, etag: &str, length: usize) -> Result<Self, RequestFault> {
        let lists = |name: header::HeaderName, matching: &[&str]| {
            let values = head.headers.get_all(&name).into_iter();
            let mut tags = values.flat_map(|it| it.to_str().unwrap_or_default().split(','));
            (head.headers.contains_key(name))
                .then(|| tags.any(|tag| matching.contains(&tag.trim())))
        };
        if lists(header::IF_MATCH, &[etag, "*"]) == Some(false) {
            return Err(RequestFault::FileChanged);
        }
        if lists(header::IF_NONE_MATCH, &[etag, "*", &format!("W/{etag}")]) == Some(true) {
            return Ok(Self::Unchanged);
        }
        let range = ByteRange::of(head).filter(|_| lists(header::IF_RANGE, &[etag]) != Some(false));
        match range.map(|it| it.within(length)) {
            Some(range) if range.is_empty() => Err(RequestFault::Range { length }),
            Some(range) => Ok(Self::Partial(range)),
            None => Ok(Self::Whole),
        }
    }
}

/// Whether a response may begin before the file's length and hash are known. HTTP/1.0 has no
/// chunks, so only a length reveals a download that was cut off.
pub(super) fn may_stream(head: &Parts) -> bool {
    let conditions = [header::RANGE, header::IF_MATCH, header::IF_NONE_MATCH];
    head.method == Method::GET
        && head.version >= Version::HTTP_11
        && !conditions
            .iter()
            .any(|name| head.headers.contains_key(name))
}
