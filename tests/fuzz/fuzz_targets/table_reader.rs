//! Any bytes as a file to import: refused, or a table whose meaning can be kept.

#![no_main]

#[path = "../checks/table_reader.rs"]
mod table_reader;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| table_reader::check(bytes));
