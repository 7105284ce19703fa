//! Explains to operators why this node cannot serve as part of its cluster.

use crate::membership::reachability::MembershipView;
use crate::status::StatusReporter;
use ::cluster::findings::Code;

impl StatusReporter {
    /// Returns the finding that keeps this node from serving as part of the cluster, if any.
    pub(super) fn trouble(&self) -> Option<(Code, String)> {
        let removed = self.node.removed().map(|why| (Code::Removed, why));
        let barred = || self.node.barred().map(|why| (Code::ReplacementDue, why));
        let out_of_service = || {
            self.node
                .out_of_service()
                .map(|why| (Code::SettingWrong, why))
        };
        let cut_off = || self.node.cut_off().map(|why| (Code::CutOff, why));
        let out_of_service = removed.or_else(barred).or_else(out_of_service);
        if let Some(wrong) = out_of_service
            .or_else(|| self.node.wrong_settings())
            .or_else(cut_off)
        {
            return Some(wrong);
        }
        let MembershipView {
            trouble, misfit, ..
        } = MembershipView::clone(&self.node.view.borrow());
        if self.node.table().is_some() {
            // Unless a wrong setting is the cause, a node that finds no peer may still serve.
            return misfit
                .filter(|_| !self.has_all_alone())
                .map(|why| (Code::SettingWrong, why));
        }
        let founding = self.node.founding_trouble();
        let waiting = || {
            (
                Code::NotFounded,
                "not founded yet; waiting for the other nodes".to_owned(),
            )
        };
        let (code, founding) = founding.unwrap_or_else(waiting);
        Some((
            code,
            [Some(founding), trouble]
                .into_iter()
                .flatten()
                .collect::<Vec<_>>()
                .join("; "),
        ))
    }

    /// Whether this node is the only member and has records. Other nodes that try to join it with a
    /// key or a cluster of their own are then no reason to refuse its clients.
    fn has_all_alone(&self) -> bool {
        self.node.is_alone() && self.node.store.reader().counts().records() > 0
    }

    /// Returns a finding if this node is the only member and misconfigured nodes are trying to join
    /// it.
    pub(super) fn strangers(&self) -> Option<(Code, String)> {
        let misfit = self.node.view.borrow().misfit.clone();
        misfit
            .filter(|_| self.has_all_alone())
            .map(|why| (Code::Strangers, why))
    }
}
