//! The routes for operators, served on a listener of their own.

use super::body;
use super::describe::{
    AdminProblems, BackupProblems, ChangeProblems, EraseProblems, SteeringProblems,
};
use super::{App, DescribedRoutes};
use crate::database::{BackupCopies, ErasureReceipt};
use crate::problem::RequestFault;
use api_types::admin::{
    AcceptedLosses, AckChange, BackupSummary, ChangeReceipt, ClusterGlance, ClusterReport,
    ClusterSettings, CompactionReport, CurrentAuthorities, DatedRuling, FileCopies, NodeJudgement,
    NodeReports, OperatorRuling, RecordErasure, RepairStatus, RepairSteering, StatusReport,
    StopAdvice,
};
use api_types::request::{ChangeRequest, ErasureRequest, RulingRequest, SettingsChange};
use axum::Json;
use axum::body::Body;
use axum::http::HeaderMap;
use model::{InputRefusal, RefusalCode};
use utoipa_axum::routes;

/// Returns the routes for operators, such as erasure, backup and cluster changes.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(erase))
        .routes(routes!(compact))
        .routes(routes!(backup))
        .routes(routes!(status))
        .routes(routes!(cluster))
        .routes(routes!(settings))
        .routes(routes!(authorities, rule))
        .routes(routes!(change))
        .routes(routes!(nodes))
        .routes(routes!(ok_to_stop))
        .routes(routes!(repair, steer_repair))
        .routes(routes!(accept_loss))
}

/// Permanently erase the body of a record.
///
/// The claims that the record has replaced, pruned or undone do not count again.
///
/// The record's id and stamp remain, so that it can never be stored again. Each node then purges
/// its files, and is listed in `in_files_of` until it has finished. Nodes that are down catch up
/// when they return: until then the status is `under_way`, and repeating the request lists the
/// remaining nodes. Backups hold the record until they expire, unless `backups` asks to rewrite
/// them.
#[utoipa::path(
    post, path = "/v1/admin/erase", tag = "admin", request_body = ErasureRequest,
    responses(
        (status = 200, description = "The record is erased.", body = RecordErasure),
        EraseProblems,
    ),
)]
pub(crate) async fn erase(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<RecordErasure>, RequestFault> {
    let database = app.database()?.operate()?;
    let order = body::order::<ErasureRequest>(&app, &headers, body).await?;
    let learned_records = database.erase_in_models(order.id).await?;
    let related = database.erase_related(order.id).await?;
    let (status, still_at) = match database.erase(order.id).await? {
        ErasureReceipt::Erased => ("erased", Vec::new()),
        ErasureReceipt::AlreadyErased => ("already_erased", Vec::new()),
        ErasureReceipt::UnderWay { still_at } => ("under_way", still_at),
    };
    // As long as a node has the record, the expiry of its last backup with the record is unknown.
    let copies = if still_at.is_empty() || order.backups {
        database.erase_in_backups(order).await?
    } else {
        BackupCopies::default()
    };
    let files = match still_at.is_empty() {
        true => database.erase_in_files().await,
        false => FileCopies::default(),
    };
    Ok(Json(RecordErasure {
        id: order.id.to_string(),
        status: status.to_owned(),
        still_at,
        also_erased: related.also_erased,
        same_value: related.same_value,
        same_cell: related.same_cell,
        may_count_again: related.may_count_again,
        others_unread: related.are_unread,
        changed_key: related.changed_key,
        learned_records: Some(learned_records).filter(|count| *count > 0),
        in_files_of: files.nodes,
        not_purged_at: files.earlier_release,
        in_backups_of: copies.nodes,
        in_backups_until_ms: copies.until_ms,
    }))
}

/// Compact the log: rewrite every segment that holds data that is no longer needed.
///
/// After an erasure the index is rewritten, too. If disk space is lacking, `shortage` says how
/// much; if that keeps erased data in the files, the response is 503.
#[utoipa::path(
    post, path = "/v1/admin/compact", tag = "admin",
    responses(
        (status = 200, description = "The result of the compaction.", body = CompactionReport),
        AdminProblems,
    ),
)]
pub(crate) async fn compact(app: App) -> Result<Json<CompactionReport>, RequestFault> {
    let database = app.database()?.operate()?;
    Ok(Json(database.compact().await?))
}

/// Back up the new part of the log.
///
/// The node does this automatically every `backup.every_ms`. This request does it now, and returns
/// when the backup is stored.
#[utoipa::path(
    post, path = "/v1/admin/backup", tag = "admin",
    responses((status = 200, description = "The backup.", body = BackupSummary), BackupProblems),
)]
pub(crate) async fn backup(app: App) -> Result<Json<BackupSummary>, RequestFault> {
    let database = app.database()?.operate()?;
    Ok(Json(database.backup().await?))
}

/// Statistics of this node, and a summary of its cluster.
#[utoipa::path(
    get, path = "/v1/admin/status", tag = "admin",
    responses(
        (status = 200, description = "Statistics of this node.", body = StatusReport),
        AdminProblems,
    ),
)]
pub(crate) async fn status(app: App) -> Result<Json<StatusReport>, RequestFault> {
    let database = app.database()?.observe()?;
    let (node, cluster, nodes) =
        tokio::join!(database.status(), database.cluster(), database.nodes());
    // Report the node's own status even if the cluster's is unavailable.
    let cluster = cluster
        .ok()
        .zip(nodes.ok())
        .map(|(cluster, nodes)| ClusterGlance::of(cluster, &nodes, database.key_ring().is_open()));
    let NodeJudgement { findings, works } = database.judgement();
    Ok(Json(StatusReport {
        node: node?,
        cluster,
        findings: Some(findings),
        works,
    }))
}

/// The cluster as this node knows it: its members and settings.
#[utoipa::path(
    get, path = "/v1/admin/cluster", tag = "admin",
    responses((status = 200, description = "The cluster.", body = ClusterReport), AdminProblems),
)]
pub(crate) async fn cluster(app: App) -> Result<Json<ClusterReport>, RequestFault> {
    let database = app.database()?.observe()?;
    Ok(Json(database.cluster().await?.into()))
}

/// Change cluster-wide settings.
///
/// The change is committed when the request returns. The placement table is updated within moments,
/// and data moves automatically; reads and writes continue meanwhile. Before changing the number of
/// copies again, wait until nothing is under-replicated. A new default lens applies from now on:
/// answers as of an earlier time do not change. Setting it is refused while a member runs a release
/// without version 5 of the lenses.
#[utoipa::path(
    post, path = "/v1/admin/settings", tag = "admin", request_body = SettingsChange,
    responses(
        (status = 200, description = "The new settings.", body = ClusterSettings),
        ChangeProblems,
    ),
)]
pub(crate) async fn settings(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<ClusterSettings>, RequestFault> {
    let database = app.database()?.operate()?;
    let (new, default_lens) = body::order::<SettingsChange>(&app, &headers, body).await?;
    let cluster = database.cluster().await?;
    let mut settings = cluster.settings;
    if new.replication_factor.is_some() && cluster.members.len() == 1 {
        let expected = "nothing: this node is alone, and keeps one copy of each record";
        return Err(RequestFault::Body(InputRefusal::new(
            RefusalCode::OutOfRange,
            "replication_factor",
            expected,
        )));
    }
    let copies = (new.replication_factor).map_or(settings.replication_factor, Into::into);
    if new.ack_copies > Some(copies) {
        let expected = "at most the `replication_factor`: raise that setting too";
        let refusal = InputRefusal::new(RefusalCode::OutOfRange, "ack_copies", expected);
        return Err(RequestFault::Body(refusal));
    }
    if new.replication_factor.is_some() && new.ack_copies.unwrap_or(settings.ack_copies) > copies {
        let expected = "at least the cluster's `ack_copies`: lower that setting too";
        let refusal = InputRefusal::new(RefusalCode::OutOfRange, "replication_factor", expected);
        return Err(RequestFault::Body(refusal));
    }
    // Set `ack` and the default lens first, so that nothing else has changed if they are refused.
    let ack = AckChange {
        scope: new.ack,
        copies: new.ack_copies,
        zone_lag_max_s: new.zone_lag_max_s,
    };
    if ack != AckChange::default() {
        database.set_ack(ack).await?;
        settings = database.cluster().await?.settings;
    }
    if let Some(lens) = default_lens {
        database.set_default_lens(lens).await?;
        settings = database.cluster().await?.settings;
    }
    if let Some(copies) = new.replication_factor {
        database.set_replication_factor(copies).await?;
        settings.replication_factor = copies.get();
    }
    if let Some(are_open) = new.tiers_open {
        database.rule(OperatorRuling::OpenTiers(are_open)).await?;
        settings.tiers_open = are_open;
    }
    if let Some(are_open) = new.agents_open {
        database.rule(OperatorRuling::OpenAgents(are_open)).await?;
        settings.agents_open = are_open;
    }
    Ok(Json(settings))
}

/// List curators and granted tiers, with the history of rulings.
#[utoipa::path(
    get, path = "/v1/admin/authorities", tag = "admin",
    responses(
        (
            status = 200,
            description = "Curators and tiers, and every ruling on them.",
            body = CurrentAuthorities
        ),
        AdminProblems,
    ),
)]
pub(crate) async fn authorities(
    app: App,
    headers: HeaderMap,
) -> Result<Json<CurrentAuthorities>, RequestFault> {
    let database = app.database()?.observe()?;
    app.must_not_lag(&headers)?;
    Ok(Json(database.authorities()))
}

/// Appoint, retire or dismiss a curator, grant a tier, admit or block an agent, or undo that.
///
/// Curators may retract and judge the claims of others, on all subjects or under their `prefixes`.
/// An agent's claims never have a stronger tier than it was granted. A ruling applies from now on:
/// answers as of an earlier time do not change. The request is safe to repeat.
#[utoipa::path(
    post, path = "/v1/admin/authorities", tag = "admin", request_body = RulingRequest,
    responses(
        (status = 200, description = "The ruling, and when it took effect.", body = DatedRuling),
        ChangeProblems,
    ),
)]
pub(crate) async fn rule(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<DatedRuling>, RequestFault> {
    let database = app.database()?.operate()?;
    let ruling = body::order::<RulingRequest>(&app, &headers, body).await?;
    Ok(Json(database.rule(ruling).await?))
}

/// Change the cluster's membership, its rebalancing, or the active version.
///
/// The change is committed when the request returns, unless only a plan was requested. Data moves
/// automatically, a few partitions at a time; reads and writes continue meanwhile.
/// `GET /v1/admin/cluster` shows the progress. The request is safe to repeat.
#[utoipa::path(
    post, path = "/v1/admin/changes", tag = "admin", request_body = ChangeRequest,
    responses(
        (status = 200, description = "The effect of the change.", body = ChangeReceipt),
        ChangeProblems,
    ),
)]
pub(crate) async fn change(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<ChangeReceipt>, RequestFault> {
    let database = app.database()?.operate()?;
    let (change, plan_only) = body::order::<ChangeRequest>(&app, &headers, body).await?;
    Ok(Json(database.change(change, plan_only).await?))
}

/// The status of every node in the cluster.
///
/// Every node is queried. One that does not answer is listed with what this node knows about it.
#[utoipa::path(
    get, path = "/v1/admin/nodes", tag = "admin",
    responses((status = 200, description = "Every node.", body = NodeReports), AdminProblems),
)]
pub(crate) async fn nodes(app: App) -> Result<Json<NodeReports>, RequestFault> {
    let database = app.database()?.observe()?;
    let (cluster, nodes) = tokio::join!(database.cluster(), database.nodes());
    let own = app.identity().node_id;
    Ok(Json(NodeReports::new(
        nodes?,
        &own,
        cluster?.leader.as_deref(),
    )))
}

/// Whether this node may stop now.
///
/// The node may stop if all other members are ready, have its records, and can accept writes and
/// elect a leader without it. The response reserves nothing, so ask and stop one node at a time.
#[utoipa::path(
    get, path = "/v1/admin/ok-to-stop", tag = "admin",
    responses((status = 200, description = "The verdict.", body = StopAdvice), AdminProblems),
)]
pub(crate) async fn ok_to_stop(app: App) -> Result<Json<StopAdvice>, RequestFault> {
    let database = app.database()?.observe()?;
    Ok(Json(database.ok_to_stop().await?))
}

/// The progress of repair between this node and its peers.
///
/// Nodes that share partitions compare them continuously, and send each other missing records.
#[utoipa::path(
    get, path = "/v1/admin/repair", tag = "admin",
    responses(
        (
            status = 200,
            description = "The state of repair with each peer.",
            body = RepairStatus
        ),
        AdminProblems,
    ),
)]
pub(crate) async fn repair(app: App) -> Result<Json<RepairStatus>, RequestFault> {
    let database = app.database()?.observe()?;
    Ok(Json(database.repair()))
}

/// Pause, throttle or force repair on this node, until the node stops.
///
/// While repair is paused, comparisons continue, but this node neither fetches nor sends the
/// records that they find; partitions that are moving from or to it wait. It still receives the
/// hints that other nodes kept while it was away, and copies of its damaged records.
#[utoipa::path(
    post, path = "/v1/admin/repair", tag = "admin", request_body = RepairSteering,
    responses(
        (status = 200, description = "The new state of repair.", body = RepairStatus),
        SteeringProblems,
    ),
)]
pub(crate) async fn steer_repair(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<RepairStatus>, RequestFault> {
    let database = app.database()?.operate()?;
    database.steer_repair(body::order::<RepairSteering>(&app, &headers, body).await?);
    Ok(Json(database.repair()))
}

/// Accept that records are lost.
///
/// This clears the finding `records_lost` and the flag `may_be_incomplete` on all nodes, for the
/// losses that this node currently knows of. Records that turn up later are still accepted.
#[utoipa::path(
    post, path = "/v1/admin/repair/accept-loss", tag = "admin",
    responses(
        (status = 200, description = "The accepted losses.", body = AcceptedLosses),
        BackupProblems,
    ),
)]
pub(crate) async fn accept_loss(app: App) -> Result<Json<AcceptedLosses>, RequestFault> {
    let accepted = app.database()?.operate()?.accept_losses().await?;
    Ok(Json(AcceptedLosses { accepted }))
}
