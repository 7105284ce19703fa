//! Checks that the committed code matches the `.proto` files.

#[path = "../generator/mod.rs"]
mod generator;

use std::fs;
use std::path::Path;

#[test]
fn the_committed_code_matches_the_generator_output() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("generated");
    fs::create_dir_all(&folder).unwrap();
    generator::generate(&folder).unwrap();
    let read = |folder: &Path| fs::read_to_string(folder.join(generator::FILE)).unwrap();
    let same = read(&folder) == read(&generator::committed());
    assert!(
        same,
        "the committed code is not what the .proto files say: run `{}`",
        generator::COMMAND
    );
}
