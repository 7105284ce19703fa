//! Scenarios of the whole store, on a disk that crashes and fails and with every engine.

mod closed_time;
mod compaction;
mod corruption;
mod crashes;
mod damage;
mod drops;
mod erasure;
mod expected;
mod failing_index;
mod last_words;
mod listing;
mod log_tail;
mod merges;
mod missing;
mod purge;
mod queries;
mod read_ahead;
mod records;
mod room;
mod rows;
mod sets;
mod space;
mod stamps;
mod sweep;
mod watch;
mod world;
