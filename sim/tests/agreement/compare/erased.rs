//! Checks that what is erased stays gone, and brings nothing else back.

use super::Comparison;
use serde_json::json;

impl Comparison<'_> {
    /// A claim that an erased record had replaced, pruned or undone does not count again.
    pub(super) fn erasures_revive_nothing(&mut self) {
        let Some(earlier) = self
            .earlier
            .filter(|it| it.as_of_ms > self.script.may_revive_at_ms)
        else {
            return;
        };
        let ended = earlier.plain().verdicts.iter().filter(|(_, verdict)| {
            matches!(
                verdict.exclusion.as_deref(),
                Some("outdated" | "dropped" | "retracted")
            )
        });
        let present = &self.right.plain().verdicts;
        let counts = |id: &&String| present.get(*id).is_some_and(|it| it.exclusion.is_none());
        let revived = Vec::from_iter(ended.map(|(id, _)| id).filter(counts));
        (self.found).expect("erasure", "the revived claims", &json!(revived), &json!([]));
    }

    pub(super) fn no_file_has_an_erased_value(&mut self) {
        for secret in self.script.erased_secrets() {
            for node in 0..self.running.nodes() {
                let disk = self.running.run.cluster.disk(node).fork();
                let files = json!(disk.files_with(secret.as_bytes()));
                (self.found).expect("erased bytes", secret, &files, &json!([]));
            }
        }
    }
}
