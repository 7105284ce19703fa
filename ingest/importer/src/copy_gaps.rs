//! Warns where signed records from a feed do not make an exact copy of their database.

use super::send::SendPayload;
use terminal::text::counted;

/// Counts the lines of an input that an import cannot carry over.
#[derive(Debug, Default)]
pub(super) struct CopyGaps {
    pub(super) erased: u64,
    pub(super) missing: u64,
    revocations: u64,
}

impl CopyGaps {
    /// Notes a record from an input that is not in the order of acceptance.
    pub(super) fn note_unordered(&mut self, payload: &SendPayload) {
        if let SendPayload::Envelope(line) = payload
            && let Ok(line) = str::from_utf8(line)
            && line.contains(r#""change":"revoke""#)
            && line.contains(r#""kind":"key_link""#)
        {
            self.revocations += 1;
        }
    }

    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        let warning = |count, noun, rest: &str| {
            (count > 0).then(|| format!("the input names {}{rest}", counted(count, noun)))
        };
        let erased = ". An import erases nothing: run `stemedb record erase ID` here for each line \
                      with `erased`";
        let revoked = ", but not the order of acceptance, so other claims of such a key may count \
                       here than in the original. `stemedb record export --out FILE` keeps that \
                       order";
        [
            warning(self.erased, "erased record", erased),
            warning(self.missing, "record", " that no node could read"),
            warning(self.revocations, "revoked signing key", revoked),
        ]
        .into_iter()
        .flatten()
    }
}
