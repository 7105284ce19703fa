//! Infers from their records whether backups without a cluster id belong to the same cluster.
//!
//! The copies of a record within a cluster have the same stamp, and a cluster that imports the
//! record gives it another one. So two logs are **kin** if they have a record with the same stamp,
//! or are kin to a third. A log without records is kin to all.

use crate::backup::choice::FoundBackup;
use crate::backup::survey::BackupSurvey;

/// Fails with a request to name the nodes, unless the backups evidently come from one cluster.
pub(super) fn must_be_kin(backups: &[FoundBackup], survey: &BackupSurvey) -> Result<(), String> {
    let families = families(backups, survey);
    if families.len() < 2 {
        return Ok(());
    }
    let option = |family: &Vec<&str>| {
        let records: u64 = family.iter().map(|node| survey.count_of(node)).sum();
        format!(
            "\n  --nodes {}  ({records} copies of records)",
            family.join(",")
        )
    };
    Err(format!(
        "choose the nodes to restore. These backups name no cluster, and judging by their \
         records they come from {} clusters. Add one of these, or name all nodes if they are one \
         cluster:{}",
        families.len(),
        families.iter().map(option).collect::<String>()
    ))
}

/// Groups the nodes whose backups come from the same cluster.
fn families<'b>(backups: &'b [FoundBackup], survey: &BackupSurvey) -> Vec<Vec<&'b str>> {
    let nodes = backups.iter().map(|backup| backup.node.as_str());
    let mut families: Vec<Vec<&str>> = Vec::new();
    for node in nodes.filter(|node| survey.count_of(node) > 0) {
        let is_kin =
            |family: &mut Vec<&str>| family.iter().any(|it| survey.share_a_record(node, it));
        let mut own = Vec::from_iter(families.extract_if(.., is_kin).flatten());
        own.push(node);
        own.sort_unstable();
        families.push(own);
    }
    families
}
