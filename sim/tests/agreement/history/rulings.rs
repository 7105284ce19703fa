//! Draws an operator's rulings and settings. A ruling and the one that ends it name the same agent.

use super::Team;
use super::script::{CURATOR, IMPORTER, Order, StepWriter, signer};
use api_types::request::{RulingKind, RulingRequest};
use serde_json::{Value, json};
use sim::client::SigningAuthor;

/// Appoints a curator of all subjects, and one for each team.
pub(crate) fn opening_rulings() -> Vec<Order> {
    let steward = RulingRequest::new(RulingKind::Appoint, SigningAuthor::steward().agent());
    let requests = [steward, appointment(Team::Ours), appointment(Team::Theirs)];
    requests.iter().map(order).collect()
}

fn appointment(team: Team) -> RulingRequest {
    RulingRequest {
        prefixes: Some(vec![team.prefix().to_owned()]),
        ..RulingRequest::new(RulingKind::Appoint, signer(team, CURATOR).agent())
    }
}

fn order(request: &RulingRequest) -> Order {
    Order::Rule("/v1/admin/authorities", json!(request))
}

impl StepWriter<'_> {
    pub(super) fn ruling(&mut self, kind: RulingKind) {
        let on = |place| RulingRequest::new(kind, self.signer(place).agent());
        let requests = match kind {
            RulingKind::Appoint => vec![appointment(self.team)],
            RulingKind::Retire | RulingKind::Dismiss => vec![on(CURATOR)],
            RulingKind::Grant => vec![RulingRequest {
                tier: Some("community".to_owned()),
                ..on(0)
            }],
            RulingKind::Revoke => vec![on(0)],
            RulingKind::Admit => vec![on(0), on(IMPORTER)],
            RulingKind::Expel => vec![on(IMPORTER)],
            RulingKind::Block | RulingKind::Unblock => vec![on(1)],
        };
        self.orders.extend(requests.iter().map(order));
    }

    pub(super) fn appoint_for_all(&mut self) {
        let request = RulingRequest::new(RulingKind::Appoint, self.signer(CURATOR).agent());
        self.orders.push(order(&request));
    }

    pub(super) fn default_lens(&mut self) {
        let lens = self.one_of(&["recency", "authority", "vote_aware_consensus"]);
        self.setting(json!({"default_lens": lens}));
    }

    pub(super) fn setting(&mut self, change: Value) {
        self.orders.push(Order::Rule("/v1/admin/settings", change));
    }
}
