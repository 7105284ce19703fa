//! Orders erasures by [rule](model::erasure::ErasureRule), and reports their progress.
//!
//! A rule costs the control plane one entry, however many records it covers. Each node hides those
//! records as soon as it has the rule, and then sweeps its own store.

use crate::erasure::Erasures;
use crate::read::gather::ClaimGatherer;
use ::cluster::NodeId;
use ::cluster::control::RULES_SINCE;
use api::database::{EraseError, SubmitError};
use api_types::admin::{SubjectErasure, SubjectErasureStatus};
use model::erasure::{ErasureNote, ErasureRule};
use model::{InputRefusal, RefusalCode, Stamp};
use std::collections::BTreeSet;

impl Erasures {
    /// Refuses the request's `field` unless every node carries out rules.
    pub(super) fn must_have_rules(&self, field: &'static str) -> Result<(), EraseError> {
        if self.has_rules() {
            return Ok(());
        }
        let expected = format!(
            "a cluster with format version {RULES_SINCE}: upgrade all nodes, and run `stemedb node \
             activate {RULES_SINCE}`"
        );
        let refusal = InputRefusal::new(RefusalCode::UnknownValue, field, expected);
        Err(SubmitError::Refused(refusal).into())
    }

    /// A stamp that is no earlier than that of any acknowledged record, as far as the members that
    /// respond can tell.
    pub(super) async fn present(&self) -> Result<Stamp, EraseError> {
        let mut present = Stamp::ZERO;
        if !self.node.is_alone() {
            let gatherer = ClaimGatherer::clone(&self.gatherer).current();
            // An erasure must not wait for a partition whose owners are all down.
            if gatherer.prepare_to_read().await.is_ok() {
                gatherer.catch_up_everywhere().await.ok();
            }
            present = gatherer.not_before_own_writes(gatherer.now());
        }
        Ok(present.max(self.stamp().await?))
    }

    /// Orders all nodes to carry out `rules`, also in their `backups`. Returns once the members
    /// that respond have them, or after a few seconds.
    pub(super) async fn order_rules(
        &self,
        rules: &[ErasureRule],
        backups: bool,
    ) -> Result<(), EraseError> {
        let notes = rules.iter().copied().map(ErasureNote::Rule);
        for note in notes.clone() {
            self.note(note).await?;
        }
        let Some(last) = notes.clone().next_back() else {
            return Ok(());
        };
        self.carry_out_orders(&self.node.control_state()).await;
        if backups {
            // A node that rewrites its backups applies all of its rules.
            self.order_in_backups(last.id()).await?;
        }
        self.until_noted(last).await;
        Ok(())
    }

    /// Fills in where erased data may remain, and the status. `scrubbing` are the nodes that have
    /// yet to scrub their audit logs.
    pub(super) async fn report_progress(
        &self,
        report: &mut SubjectErasure,
        scrubbing: BTreeSet<NodeId>,
        backups: bool,
    ) {
        let printed = |nodes: BTreeSet<NodeId>| nodes.iter().map(ToString::to_string).collect();
        report.still_at = printed(self.holders_of_ordered().await);
        if backups {
            report.in_backups_of = printed(self.backups_left());
        }
        // Purge only after the last record, so that each index is rewritten once.
        let has_all = report.records == 0 && report.ordered.is_empty();
        if has_all && report.still_at.is_empty() {
            let files = self.purge_everywhere().await;
            let left = scrubbing.iter().map(ToString::to_string).chain(files.nodes);
            let left = left.filter(|node| !files.earlier_release.contains(node));
            report.in_files_of = left.collect::<BTreeSet<_>>().into_iter().collect();
            report.not_purged_at = files.earlier_release;
        }
        let places = [&report.still_at, &report.in_files_of, &report.in_backups_of];
        report.status = match has_all && places.iter().all(|nodes| nodes.is_empty()) {
            true => SubjectErasureStatus::Erased,
            false => SubjectErasureStatus::UnderWay,
        };
    }

    /// Reports the progress of all erasures that were ordered so far.
    pub(crate) async fn progress(&self, backups: bool) -> SubjectErasure {
        let mut report = SubjectErasure::default();
        (self.report_progress(&mut report, self.scrubs_left(), backups)).await;
        report.erased_on_node = Some(self.node.store.reader().counts().erased);
        report
    }
}
