//! Sources.

use super::assertion::SourceClass;
use super::field::{Authors, Brief, Content};
use crate::time::Timestamp;
use rkyv::{Archive, Deserialize, Serialize};

/// A document, study or register that claims cite. Well-formed, not signed.
///
/// A claim refers to it by id, in `source_hash`. It is stored in the global partition, because
/// claims on any subject may cite it.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[rkyv(derive(Debug))]
pub struct Source {
    /// The agents that sign the source record.
    pub authors: Authors,
    /// When the authors made the source record.
    pub timestamp: Timestamp,
    /// The source's title.
    pub title: Brief,
    /// The source's URL; may be empty.
    pub url: Brief,
    /// The source's text; may be empty.
    pub content: Content,
    /// The source's tier, which caps the tier of the claims that cite it.
    pub source_class: SourceClass,
}
