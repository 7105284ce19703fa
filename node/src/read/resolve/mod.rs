//! Applies lenses to gathered records. It asks no other node.

pub(crate) mod answer;
pub(crate) mod answer_cache;
pub(crate) mod lens_context;
pub(crate) mod question;
