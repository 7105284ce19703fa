//! How a history stores a record of each kind.

use super::script::StepWriter;
use model::RecordKind;

impl StepWriter<'_> {
    pub(super) fn record(&mut self, kind: RecordKind) {
        match kind {
            RecordKind::Assertion => self.varied_claims(),
            RecordKind::Vote => self.votes(),
            RecordKind::Retraction => self.retractions(),
            RecordKind::Embedding => self.embedding(),
            RecordKind::Source => self.awaited_sources(),
            RecordKind::Alias => self.alias(),
            RecordKind::PredicateAlias => self.predicate_alias(),
            RecordKind::DistinctSubjects => self.distinct_subjects(),
            RecordKind::DistinctPredicates => self.distinct_predicates(),
            RecordKind::Epoch => self.epochs(),
            RecordKind::GoldStandard => self.gold_standard(),
            RecordKind::Outcome => self.outcome(),
            RecordKind::Predicate => self.definition(),
            RecordKind::PredicateRule => self.rule(),
            RecordKind::LearnedPart => self.learned_part(),
            RecordKind::LearnedRun => self.learned_run(),
            RecordKind::KeyLink => self.key_link(),
            RecordKind::Import => self.unfinished_import(),
            RecordKind::TableEdition => self.import(),
            RecordKind::Edition => self.confirming_edition(),
            RecordKind::ImportedRecords => self.listed_import(),
            RecordKind::MergeStart => self.merge_start(),
            RecordKind::MergeAliases => self.merge_aliases(),
            RecordKind::MergeRun => self.merge_run(),
        }
    }

    /// Stores the sources that claims already cite, or else a new one.
    fn awaited_sources(&mut self) {
        let mut sources = std::mem::take(&mut self.past.awaited);
        if sources.is_empty() {
            let by = self.any_agent();
            sources.push(self.source(&by));
        }
        for source in sources {
            self.store_signed(source);
        }
    }
}
