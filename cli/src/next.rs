//! `stemedb` for tests of upgrades: the same program, which also speaks the next version of the
//! formats.

use cluster::control::{FormatVersion, VersionRange};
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
    };
    cli::run(
        std::env::args_os(),
        cli::NodeFunctions {
            serve,
            init: serve::init,
            undo_init: serve::undo_init,
            verify: serve::verify,
            verify_backup: serve::verify_backup,
            restore: serve::restore,
        },
    )
}
