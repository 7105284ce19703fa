//! The program `sim`.

use mimalloc::MiMalloc;
use std::process::ExitCode;

/// The allocator that real nodes use. The system allocator costs a tenth of a simulation's time.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    sim::runner::main()
}
