//! Any bytes to the JSON rim: refused, or an envelope that reads back.

#![no_main]

#[path = "../checks/json_parser.rs"]
mod json_parser;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| json_parser::check(bytes));
