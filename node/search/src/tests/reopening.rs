//! Tests of reopening an index after a restart.

use super::{claim, filled, found, id, words};
use crate::{ClaimIndex, TextValue};
use model::Stamp;
use std::path::{Path, PathBuf};

fn file_with(folder: &Path, ending: &str) -> PathBuf {
    let mut files = std::fs::read_dir(folder)
        .unwrap()
        .map(|file| file.unwrap().path());
    files
        .find(|file| file.to_string_lossy().ends_with(ending))
        .unwrap()
}

#[test]
fn an_index_goes_on_from_its_last_commit() {
    let folder = tempfile::tempdir().unwrap();
    let (mut index, _) = filled(folder.path());
    index.commit("so far").unwrap();
    index
        .add(&claim(8, "s://a", "p", TextValue::Text("late")))
        .unwrap();
    drop(index);
    let stray = folder.path().join(format!("{}.term", "a".repeat(32)));
    std::fs::write(&stray, "words of a merge that did not end").unwrap();

    let (index, note) = ClaimIndex::open(folder.path()).unwrap();
    assert_eq!(note, "so far");
    assert_eq!(
        found(&index.finder(), &words("sucre late")),
        ["geo://country/BO capital"]
    );
    assert!(index.may_have(&id(7), Stamp::from_bits(7)));
    assert!(!index.may_have(&id(8), Stamp::from_bits(8)));
    assert!(!stray.exists());
}

#[test]
fn an_index_with_a_damaged_file_is_not_opened() {
    let damages: [fn(&Path); 4] = [
        |folder| std::fs::remove_file(file_with(folder, ".idx")).unwrap(),
        |folder| std::fs::write(file_with(folder, ".fast"), "").unwrap(),
        |folder| std::fs::write(folder.join("meta.json"), "").unwrap(),
        |folder| {
            let file = file_with(folder, ".term");
            let mut bytes = std::fs::read(&file).unwrap();
            bytes[20] ^= 1;
            std::fs::write(file, bytes).unwrap();
        },
    ];
    for (number, damage) in damages.iter().enumerate() {
        let folder = tempfile::tempdir().unwrap();
        drop(filled(folder.path()));
        damage(folder.path());
        assert!(ClaimIndex::open(folder.path()).is_none(), "{number}");
    }
}

#[test]
fn an_index_of_an_earlier_version_is_not_opened() {
    let folder = tempfile::tempdir().unwrap();
    drop(filled(folder.path()));
    let file = folder.path().join("meta.json");
    let current = format!("\"{} \"", crate::schema::VERSION);
    let earlier = std::fs::read_to_string(&file)
        .unwrap()
        .replace(&current, "\"2 \"");
    std::fs::write(file, earlier).unwrap();
    assert!(ClaimIndex::open(folder.path()).is_none());
}
