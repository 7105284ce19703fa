//! Integration tests with real node processes, on loopback and in network namespaces. They form one
//! test binary, because each binary would link the whole node.
//!
//! Ignored tests take long, or need earlier releases. `.ci/full soaks` runs them with an optimised
//! node.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod access;
mod access_writes;
mod agents;
mod aliased_reads;
mod aliases;
mod answers;
mod audit;
mod authorities;
mod automatic_membership;
mod backup;
mod bench;
mod change_counts;
mod changes;
mod cluster;
mod commands;
mod crash;
mod decisions;
mod demo;
mod disk_space;
mod disputes;
mod downloads;
mod editions;
mod effects;
mod environment;
mod erased_bytes;
mod erased_editions;
mod erased_judgements;
mod erased_periods;
mod erased_rows;
mod erasure;
mod evidence;
mod exports;
mod failover;
mod faults;
mod faulty_network;
mod feed;
mod hang_ups;
mod hostile_text;
mod https;
mod identity;
mod idle_nodes;
mod import_history;
mod judgements;
mod kept_backups;
mod key_life;
mod kills;
mod learning;
mod lens_settings;
mod lifetime;
mod limits;
mod linked_keys;
mod lists;
mod local_folder;
mod log_folder;
mod login;
mod long_editions;
mod long_histories;
mod long_questions;
mod lost_log;
mod mcp;
mod merge;
mod merge_accounts;
mod merge_columns;
mod merge_corrections;
mod merge_guesses;
mod merge_history;
mod merge_look_ups;
mod merge_readers;
mod merge_refusals;
mod own_writes;
#[path = "support/pem.rs"]
mod pem;
mod quarantine;
mod receipts;
mod refusals;
mod released;
mod resolved_table;
mod review;
mod rows;
mod rules;
mod rust_client;
mod search;
mod serve;
mod sets;
mod shaping;
mod source_names;
mod supervisor;
mod support;
mod table_changes;
mod tables;
mod tails;
mod targets;
mod teams;
mod telemetry;
mod timelines;
mod units;
mod upgrade;
mod upgraded_tables;
mod vectors;
mod whole_exports;
