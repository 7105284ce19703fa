//! Acts as JSON: the request, and the drafts that a client checks, signs and sends.

mod drafts;
mod effect;
mod request;

pub use drafts::{ActDrafts, ClaimDraft, RetractionDraft};
pub use effect::{AffectedClaim, AffectedClaims, ShownActEffect};
pub use request::{ActOrder, ActRequest, RequestedValue};

/// The route that drafts the records of an act.
pub const ACTS_PATH: &str = "/v1/acts";
