//! Acts as JSON: the request, and the drafts that a client checks, signs and sends.

mod days;
mod drafts;
mod effect;
mod request;

pub use days::{in_any_zone, in_zone};
pub use drafts::{ActDrafts, ClaimDraft, RetractionDraft};
pub use effect::{AffectedClaim, AffectedClaims, ShownActEffect};
pub use request::{ActOrder, ActRequest, RequestedValue};

/// The route that drafts the records of an act.
pub const ACTS_PATH: &str = "/v1/acts";
