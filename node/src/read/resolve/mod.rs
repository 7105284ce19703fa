//! Applies lenses to gathered records, without contacting other nodes.

pub(crate) mod answer;
pub(crate) mod answer_cache;
pub(crate) mod lens_context;
pub(crate) mod question;
pub(crate) mod verdict;
