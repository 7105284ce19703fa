//! Columns that only the names of folders hold, as in Hive's `year=2019/part-0.parquet`.

use crate::table::{Table, TableLayout, is_same_name, some_of};
use std::path::Path;

impl Table {
    /// Reports the columns that the folders right above the file name, and the table lacks.
    #[must_use]
    pub fn with_partition_note(mut self, layout: &TableLayout) -> Self {
        let folders = layout.file.as_deref().and_then(Path::parent);
        let folders = folders.into_iter().flat_map(|path| path.iter().rev());
        let partitions = folders.map_while(|folder| {
            let folder = folder.to_str()?;
            Some((folder.split_once('=')?.0, folder))
        });
        let is_lacking = |name| !self.columns.iter().any(|it| is_same_name(it, name));
        let lacking = partitions.filter(|(name, _)| is_lacking(name));
        let mut lacking: Vec<_> = lacking.map(|(_, folder)| folder).collect();
        lacking.reverse();
        if !lacking.is_empty() {
            self.left_out.push(format!(
                "columns in the names of folders are left out: {}; write them into the files, or \
                 import each folder with its own --period or --subject",
                some_of(&lacking)
            ));
        }
        self
    }
}

#[test]
fn a_column_that_only_a_folder_names_is_reported() {
    let notes = |file: &str| {
        let layout = TableLayout {
            file: Some(file.into()),
            ..TableLayout::default()
        };
        let table = crate::read(&b"name,land\nBonn,DE\n"[..], &layout).unwrap();
        table.with_partition_note(&layout).left_out.concat()
    };
    let note = notes("run=1/towns/year=2019/Land=DE/month=3/part-0.csv");
    assert!(note.contains("left out: year=2019, month=3;"), "{note}");
    assert_eq!(notes("towns/land=DE/a=b.csv"), "");
}
