//! Any bytes as the payload of a row: refused, or claims that can be packed again.

#![no_main]

#[path = "../checks/row_frame.rs"]
mod row_frame;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| row_frame::check(bytes));
