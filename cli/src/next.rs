//! `stemedb` for tests of upgrades: the same program, which also speaks the next version of the
//! formats.

use cluster::control::{FormatVersion, VersionRange};
use commands::NodeFunctions;
use model::record::{Note, OpaqueKind as _};
use node::serve;
use node_world::World;
use std::process::ExitCode;

fn main() -> ExitCode {
    let serve = |settings| {
        let speaks = VersionRange::up_to(FormatVersion(Note::SINCE));
        serve::serve_in(
            settings,
            World {
                speaks,
                ..World::machine()
            },
        )
        .map_err(commands::node_failure)
    };
    let node = NodeFunctions {
        serve,
        ..NodeFunctions::REAL
    };
    commands::run(std::env::args_os(), node)
}
