//! Regenerates the committed Rust code from the `.proto` files.

#[path = "../generator/mod.rs"]
mod generator;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = generator::committed();
    generator::generate(&folder)?;
    eprintln!(
        "wrote {} in {} (`{}`)",
        generator::FILE,
        folder.display(),
        generator::COMMAND
    );
    Ok(())
}
