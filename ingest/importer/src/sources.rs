//! The sources table: where each source is found, how it is ranked, and when it was published.
//!
//! The table supplies defaults for omitted fields; it never overrides a line.

use common::failure::CommandFailure;
use common::text::{iso_moment, words};
use host::text_input::{self, composed};
use model::Timestamp;
use model::record::{Brief, Confidence, Lifecycle, SourceClass};
use serde::Deserialize;
use signing::key_folder::as_read;
use std::collections::BTreeMap;
use std::path::Path;

/// Defaults for the fields that a line omits.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LineDefaults {
    /// The source's tier; if `None`, the scheme of the subject decides.
    pub source_class: Option<SourceClass>,
    /// The default confidence of the source's claims.
    pub confidence: Confidence,
    /// The default lifecycle stage of the source's claims.
    pub lifecycle: Lifecycle,
    /// When the source was published, if known.
    pub timestamp: Option<Timestamp>,
}

/// The row for an unlisted source. It yields confidence 0.5 and lifecycle `proposed`.
const UNKNOWN: SourceRow = SourceRow {
    url: None,
    author: None,
    source_class: None,
    confidence: None,
    lifecycle: None,
    timestamp: None,
};

/// The listed sources, keyed by both their exact and their normalised names.
#[derive(Clone, Debug, Default)]
pub struct KnownSources(BTreeMap<String, ListedSource>);

#[derive(Clone, Debug)]
struct ListedSource {
    url: Option<Brief>,
    edition: Option<SourceEdition>,
    defaults: LineDefaults,
}

/// A source that shares its key with the other editions of one author.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceEdition {
    /// The name of the key that signs.
    pub author: String,
    /// The name of the source, as the table spells it.
    pub title: String,
}

#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct SourceRow {
    url: Option<String>,
    author: Option<String>,
    source_class: Option<String>,
    confidence: Option<f64>,
    lifecycle: Option<String>,
    timestamp: Option<toml::Value>,
}

impl KnownSources {
    /// Reads the file that lists each source's location, rank and publication date.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the file cannot be read, [`CommandFailure::Refused`] naming
    /// source and field if it is wrong.
    pub fn read(path: &Path) -> Result<Self, CommandFailure> {
        let text = text_input::read(path).map_err(|error| {
            CommandFailure::of(
                format!("cannot read the sources table {}", path.display()),
                &error,
            )
        })?;
        Self::parse(&text).map_err(|reason| {
            CommandFailure::Refused(format!("sources table {}: {reason}", path.display()))
        })
    }

    fn parse(text: &str) -> Result<Self, String> {
        let rows: BTreeMap<String, SourceRow> =
            toml::from_str(text).map_err(|error| error.to_string())?;
        let listed = |(name, row): (&String, &SourceRow)| match row.listed(name) {
            Ok(listed) => Ok((composed(name), listed)),
            Err(reason) => Err(format!("{name:?}: {reason}")),
        };
        let mut known: BTreeMap<_, _> = rows.iter().map(listed).collect::<Result<_, _>>()?;
        for name in rows.keys().map(|name| composed(name)) {
            if let Some(listed) = known.get(&name).cloned() {
                known.entry(as_read(&name)).or_insert(listed);
            }
        }
        Ok(Self(known))
    }

    /// The names of all sources that the sources table lists.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Returns the defaults for the lines of `source`.
    pub fn defaults(&self, source: &str) -> LineDefaults {
        let unknown = || {
            UNKNOWN
                .defaults()
                .unwrap_or_else(|_| unreachable!("the defaults are well-formed"))
        };
        self.find(source)
            .map_or_else(unknown, |listed| listed.defaults)
    }

    /// The URL of `source`, if the table lists one.
    pub fn url(&self, source: &str) -> Option<&Brief> {
        self.find(source)?.url.as_ref()
    }

    /// The author and title of `source`, if the table lists it as an edition by an author.
    pub fn edition(&self, source: &str) -> Option<&SourceEdition> {
        self.find(source)?.edition.as_ref()
    }

    fn find(&self, source: &str) -> Option<&ListedSource> {
        if self.0.is_empty() {
            return None;
        }
        let exact = self.0.get(&composed(source));
        exact.or_else(|| self.0.get(&as_read(source)))
    }
}

impl SourceRow {
    fn listed(&self, name: &str) -> Result<ListedSource, String> {
        let author = self.author.as_deref().map(str::trim);
        if author == Some("") {
            return Err("author cannot be empty: expected a name".to_owned());
        }
        let url = self.url.as_deref().map(str::trim);
        let url = url
            .filter(|url| !url.is_empty())
            .map(Brief::new)
            .transpose();
        Ok(ListedSource {
            url: url.map_err(|refusal| format!("url: expected {}", refusal.expected))?,
            edition: author.map(|author| SourceEdition {
                author: composed(author),
                title: composed(name),
            }),
            defaults: self.defaults()?,
        })
    }

    fn defaults(&self) -> Result<LineDefaults, String> {
        let class = |word: &str| {
            SourceClass::from_word(word).ok_or_else(|| {
                format!(
                    "source_class cannot be {word:?}: expected {}",
                    words(SourceClass::ALL, SourceClass::as_str)
                )
            })
        };
        let lifecycle = self.lifecycle.as_deref().unwrap_or("proposed");
        Ok(LineDefaults {
            source_class: self.source_class.as_deref().map(class).transpose()?,
            confidence: Confidence::new(self.confidence.unwrap_or(0.5))
                .map_err(|refusal| format!("confidence: expected {}", refusal.expected))?,
            lifecycle: Lifecycle::from_word(lifecycle).ok_or_else(|| {
                format!(
                    "lifecycle cannot be {lifecycle:?}: expected {}",
                    words(Lifecycle::ALL, Lifecycle::as_str)
                )
            })?,
            timestamp: self.timestamp.as_ref().map(timestamp).transpose()?,
        })
    }
}

fn timestamp(value: &toml::Value) -> Result<Timestamp, String> {
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    iso_moment(&text).ok_or_else(|| {
        format!("timestamp cannot be {text}: expected a time as in 2026-07-14T23:44:10Z")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_that_is_not_listed_is_believed_by_half() {
        let defaults = KnownSources::default().defaults("somebody");
        assert_eq!(defaults.source_class, None);
        assert_eq!(
            (defaults.confidence.get(), defaults.lifecycle),
            (0.5, Lifecycle::Proposed)
        );
        assert_eq!(defaults.timestamp, None);
    }

    #[test]
    fn a_row_gives_class_confidence_and_date() {
        let sources = KnownSources::parse(
            "['a 1']\nsource_class = 'expert'\nconfidence = 0.9\ntimestamp = \
             '2025-10-03T03:31:31Z'\n[b]\ntimestamp = 1970-01-01T00:00:01Z",
        )
        .unwrap();
        assert_eq!(
            sources.defaults("a 1").source_class,
            Some(SourceClass::Expert)
        );
        assert_eq!(
            sources.defaults("a 1").timestamp.unwrap().ms(),
            1_759_462_291_000
        );
        assert_eq!(sources.defaults("b").timestamp.unwrap().ms(), 1000);
        assert_eq!(sources.defaults("A  1 "), sources.defaults("a 1"));
    }

    #[test]
    fn a_wrong_row_names_source_and_field() {
        for (text, part) in [
            (
                "[a]\nsource_class = 'royal'",
                "\"a\": source_class cannot be \"royal\": expected regulatory, clinical",
            ),
            (
                "[a]\nconfidence = 2.0",
                "\"a\": confidence: expected a number from 0 to 1",
            ),
            ("[a]\ntimestamp = 'soon'", "\"a\": timestamp cannot be soon"),
            ("[a]\nauthor = ' '", "\"a\": author cannot be empty"),
            ("[a]\nclass = 'expert'", "unknown field `class`"),
        ] {
            let reason = KnownSources::parse(text).unwrap_err();
            assert!(reason.contains(part), "{reason}");
        }
    }
}
