//! Imports the earlier releases of the demo's packages one by one, so that answers have a past.

use super::stage::DemoStage;
use importer::input::{ImportInput, InputLine};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;
use terminal::failure::CommandFailure;
use terminal::text::grouped;

/// The claims of the earlier package releases, grouped by release, oldest first.
const CLAIMS: &[u8] = include_bytes!("../../../../examples/countries/history.ndjson.gz");

/// A release of one of the demo's data packages, after its import.
#[derive(Clone, Debug, Serialize)]
pub(super) struct ImportedRelease {
    /// The name and version of the imported data package.
    pub(super) source: String,
    /// Number of claims in the release.
    pub(super) claims: usize,
    /// An `as_of` time after this package release was imported, and before the next one was.
    pub(super) as_of: String,
}

/// The NDJSON claims of one release of a demo data package.
struct ReleaseLines {
    source: String,
    lines: Vec<Vec<u8>>,
}

#[derive(Deserialize)]
struct SourcedLine {
    source: String,
}

impl DemoStage<'_, '_> {
    /// Imports each release separately, because `as_of` filters by a claim's arrival time, not by
    /// its date.
    pub(super) fn import_releases(&mut self) -> Result<Vec<ImportedRelease>, CommandFailure> {
        self.say("Importing country data from earlier releases of two packages, oldest first")?;
        let client = self.first_client()?;
        let question = [
            ("subject", "geo://country/KZ".to_owned()),
            ("predicate", "capital".to_owned()),
        ];
        let history = self.write_file("history.ndjson.gz", CLAIMS)?;
        let mut imported = Vec::new();
        for ReleaseLines { source, lines } in read_releases(&history)? {
            let name = format!("{}.ndjson", source.replace([' ', '.'], "-"));
            let file = self.write_file(&name, &lines.join(&b'\n'))?;
            self.import_file(file)?;
            let answer = client.get("/v1/query", &question)?.taken()?;
            let as_of = answer.pointer("/meta/as_of").and_then(Value::as_str);
            imported.push(ImportedRelease {
                source,
                claims: lines.len(),
                as_of: as_of.unwrap_or_default().to_owned(),
            });
        }
        let claims: usize = imported.iter().map(|release| release.claims).sum();
        self.done(&format!(
            "{} claims imported from {} releases, on questions whose answers changed",
            grouped(claims as u64),
            imported.len()
        ))?;
        Ok(imported)
    }
}

/// Groups the lines of a file by release, in file order.
fn read_releases(file: &Path) -> Result<Vec<ReleaseLines>, CommandFailure> {
    let mut input = ImportInput::open(file)?;
    let mut releases: Vec<ReleaseLines> = Vec::new();
    while let Some((_, line)) = input
        .next_line()
        .map_err(|error| CommandFailure::of("cannot read the earlier releases", &error))?
    {
        let (InputLine::Bytes(line) | InputLine::Cell(line, _)) = line else {
            continue;
        };
        let SourcedLine { source } = serde_json::from_slice::<SourcedLine>(&line)
            .map_err(|error| CommandFailure::of("cannot read the earlier releases", &error))?;
        match releases.last_mut() {
            Some(release) if release.source == source => release.lines.push(line),
            Some(_) | None => releases.push(ReleaseLines {
                source,
                lines: vec![line],
            }),
        }
    }
    Ok(releases)
}
