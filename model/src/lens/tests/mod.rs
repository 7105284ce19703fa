//! Tests of the answers of lenses: scenarios as tables, and laws over random scenes.

mod conflicts;
mod counting;
mod crowds;
mod deciding;
mod evidence;
mod joint;
mod laws;
mod meaning;
mod meaning_laws;
mod rules;
mod scene;
mod sifting;
mod statements;
mod timelines;
mod units;
