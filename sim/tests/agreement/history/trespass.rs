//! The other team's attempts on our records. Each must be refused, or change none of our answers.

use super::Team;
use super::script::{CURATOR, IMPORTER, Order, authors, signer};
use model::record::{Brief, Retraction, TableEdition};
use model::{Home, Record, RecordId, Timestamp};
use sim::client::SigningAuthor;
use sim::world::EPOCH_MS;

/// The reason in each of the other team's retractions.
const TRESPASS_REASON: &str = "not ours";

/// Their curator retracts each of our records in the global partition. Our finished imports are
/// undone with their source's own key, as if both teams signed for that source.
pub(super) fn trespass(ours: &[Record]) -> Vec<Order> {
    let global = ours.iter().filter(|it| it.home() == Home::GLOBAL);
    let by_curator = global.map(|it| retraction(&signer(Team::Theirs, CURATOR), it.id()));
    let editions = ours
        .iter()
        .filter_map(|it| it.body().view::<TableEdition>());
    let by_source = editions.map(|it| retraction(&signer(Team::Ours, IMPORTER), it.import));
    by_curator.chain(by_source).collect()
}

fn retraction(by: &SigningAuthor, target: RecordId) -> Order {
    let retraction = Retraction {
        authors: authors(by),
        timestamp: Timestamp::from_ms(EPOCH_MS).unwrap(),
        target,
        scope: None.into(),
        reason: Brief::new(TRESPASS_REASON).unwrap(),
    };
    Order::Store(Box::new(by.sign(retraction.into())))
}
