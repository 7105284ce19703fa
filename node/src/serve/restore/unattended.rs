//! The restore that the settings `restore.*` ask for.
//!
//! These settings may stay in place long after the restore. So they never cause the records of a
//! restored cluster to be left out, unless `restore.discard` names that cluster.

use super::{RestoreOrder, restore_if};
use crate::backup::choice::{ChosenBackups, FoundBackup};
use crate::failure::NodeFailure;
use crate::settings::Settings;
use model::Stamp;
use std::collections::BTreeSet;

/// Restores into the empty data folder, if `restore.from` is set.
pub(in crate::serve) fn restore(settings: &Settings) -> Result<(), NodeFailure> {
    if settings.restore_from.is_empty() {
        return Ok(());
    }
    let until = settings.restore_until.map(|until| until.as_millisecond());
    let order = RestoreOrder {
        from: settings.restore_from.clone(),
        until: until.map(|ms| Stamp::end_of_ms(ms.unsigned_abs())),
        cluster: Some(settings.restore_cluster.clone()).filter(|id| !id.is_empty()),
        ..RestoreOrder::default()
    };
    let report = restore_if(
        settings.clone(),
        &order,
        &|chosen, found| must_be_meant(settings, chosen, found),
        &mut |step| tracing::info!("{step}"),
    )?;
    if !report.gaps.is_empty() {
        let gaps = report.gaps.join("; ");
        tracing::error!("the restore is incomplete: {gaps}");
    }
    (report.left_out.iter()).for_each(|sentence| tracing::warn!("{sentence}"));
    tracing::info!(
        is_complete = report.gaps.is_empty(),
        records = report.records,
        damaged = report.damaged,
        backups = report.backups.len(),
        "the cluster is restored"
    );
    Ok(())
}

fn must_be_meant(
    settings: &Settings,
    chosen: &ChosenBackups,
    found: &[FoundBackup],
) -> Result<(), String> {
    // The last ancestor of the new cluster is the chosen one.
    let Some((source, earlier)) = chosen.control.ancestors.split_last() else {
        return Ok(());
    };
    // A restored cluster does not supersede an original that kept running.
    let succeeds = |backup: &&FoundBackup| {
        let mut ancestors = backup.control.ancestors.iter();
        ancestors.any(|it| it.cluster == source.cluster && it.taken_at_ms >= source.taken_at_ms)
    };
    let successors = found.iter().filter(succeeds);
    let mut dropped: BTreeSet<_> = successors
        .filter_map(|it| it.head.cluster.as_deref())
        .collect();
    let setting = if dropped.is_empty() {
        "restore.until"
    } else {
        "restore.cluster"
    };
    if settings.restore_until.is_some() && !earlier.is_empty() {
        dropped.extend(chosen.cluster.as_deref());
    }
    if dropped.is_subset(&settings.restore_discard.split(',').map(str::trim).collect()) {
        return Ok(());
    }
    Err(format!(
        "{setting} may be left over from an earlier restore, and would leave out records that \
         were written since. Unset it to restore the newest state, or give those records up with \
         restore.discard = \"{}\"",
        Vec::from_iter(dropped).join(",")
    ))
}

#[test]
fn settings_of_an_earlier_restore_drop_no_later_history_unless_it_is_named() {
    use crate::backup::choice::choose;
    let add = |found: &mut Vec<FoundBackup>, cluster: &str| {
        let mut backup = FoundBackup {
            node: cluster.to_owned(),
            ..FoundBackup::default()
        };
        backup.head.cluster = Some(cluster.to_owned());
        backup.control = choose(found, None).map(|it| it.control).unwrap_or_default();
        found.push(backup);
    };
    // Sets `restore.until` unless a cluster is named.
    let check = |found: &[FoundBackup], cluster: Option<&str>, discard: &str| {
        let settings = Settings {
            restore_until: cluster.is_none().then_some(jiff::Timestamp::UNIX_EPOCH),
            restore_discard: discard.to_owned(),
            ..Settings::default()
        };
        must_be_meant(&settings, &choose(found, cluster).unwrap(), found)
    };
    for (cluster, third) in [(None, "\"c\""), (Some("a"), "\"b,c\"")] {
        let mut found = Vec::new();
        add(&mut found, "a");
        assert_eq!(check(&found, cluster, ""), Ok(()));
        add(&mut found, "b");
        assert!(check(&found, cluster, "").unwrap_err().ends_with("\"b\""));
        assert_eq!(check(&found, cluster, "b"), Ok(()));
        add(&mut found, "c");
        assert!(check(&found, cluster, "b").unwrap_err().ends_with(third));
        assert_eq!(check(&found, Some("c"), ""), Ok(()));
        found[0].head.taken_at_ms = 1;
        assert_eq!(check(&found, Some("a"), ""), Ok(()), "it lived on");
    }
}
