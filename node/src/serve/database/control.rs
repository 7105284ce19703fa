//! Reads and changes the members, settings and authorities of the cluster.

use super::SharedDatabase;
use api::database::{ChangeError, DatabaseControl, DatabaseFuture, ReadError};
use api_types::admin::{
    AcceptedLoss, AckChange, ChangeReceipt, CurrentAuthorities, DatedRuling, MembershipChange,
    NodeView, OperatorRuling, StopAdvice,
};
use model::Stamp;
use model::lens::{AuthorStanding, Lens};
use std::num::NonZeroU8;
use std::sync::Arc;

#[deny(clippy::missing_trait_methods)]
impl DatabaseControl for SharedDatabase {
    fn cluster(&self) -> DatabaseFuture<'_, Result<api_types::admin::Cluster, ReadError>> {
        Box::pin(async { Ok(self.0.services.status.described()) })
    }

    fn set_replication_factor(
        &self,
        copies: NonZeroU8,
    ) -> DatabaseFuture<'_, Result<(), ReadError>> {
        Box::pin(self.0.services.consensus.set_replication_factor(copies))
    }

    fn set_default_lens(&self, lens: Lens) -> DatabaseFuture<'_, Result<(), ChangeError>> {
        Box::pin(self.0.services.consensus.set_default_lens(lens))
    }

    fn set_ack(&self, change: AckChange) -> DatabaseFuture<'_, Result<(), ChangeError>> {
        Box::pin(self.0.services.consensus.set_ack(change))
    }

    fn change(
        &self,
        change: MembershipChange,
        plan_only: bool,
    ) -> DatabaseFuture<'_, Result<ChangeReceipt, ChangeError>> {
        Box::pin(async move {
            let consensus = &self.0.services.consensus;
            let pin = self.pin_before(change);
            if let Some(name) = pin.clone().filter(|_| !plan_only) {
                // A refused activation pins nothing.
                Box::pin(consensus.change(change, true)).await?;
                self.pin_backups(name).await?;
            }
            let receipt = Box::pin(consensus.change(change, plan_only)).await?;
            Ok(ChangeReceipt {
                pin_incomplete: pin.as_ref().and_then(|_| self.gap_in_backups()),
                pin,
                ..receipt
            })
        })
    }

    fn authorities(&self) -> CurrentAuthorities {
        self.0.services.consensus.authorities()
    }

    fn standing(&self) -> Arc<AuthorStanding> {
        self.0.services.node.standing(Stamp::MAX)
    }

    fn rule(&self, ruling: OperatorRuling) -> DatabaseFuture<'_, Result<DatedRuling, ChangeError>> {
        Box::pin(self.0.services.consensus.rule(ruling))
    }

    fn nodes(&self) -> DatabaseFuture<'_, Result<Vec<NodeView>, ReadError>> {
        Box::pin(async { Ok(self.0.services.status.nodes().await) })
    }

    fn ok_to_stop(&self) -> DatabaseFuture<'_, Result<StopAdvice, ReadError>> {
        Box::pin(async {
            let verdict = self.0.services.status.stop_verdict().await;
            Ok(StopAdvice {
                ok: verdict.obstacles.is_empty() && verdict.downtime.is_empty(),
                obstacles: verdict.obstacles.iter().map(ToString::to_string).collect(),
                downtime: verdict.downtime.iter().map(ToString::to_string).collect(),
            })
        })
    }

    fn accept_losses(&self) -> DatabaseFuture<'_, Result<Vec<AcceptedLoss>, ChangeError>> {
        Box::pin(self.0.services.consensus.accept_losses())
    }
}
