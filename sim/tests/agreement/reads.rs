//! Requests that reach every method of [`DatabaseReads`]. A new method does not compile without a
//! line here.
//!
//! Each request is compared between a running database and its restarted copy, and between
//! databases with and without the other team. `compare` has the laws of particular reads.

use super::history::{Script, Team};
use super::json::text;
use api::Database;
use api::database::*;
use api_types::access::SubjectScope;
use api_types::answer::{ImportList, NextImport, RowCounts};
use api_types::json::envelope_json;
use api_types::write_tokens::JoinedTokens;
use model::acts::ClaimEffect;
use model::record::{Source, Subject};
use model::search::ClaimSearch;
use model::{Question, RecordId, Stamp};
use serde_json::{Value, json};
use sim::client::{CopiedTable, HttpRequest};
use sim::world::EPOCH_MS;
use std::ops::RangeInclusive;
use std::sync::Arc;

#[expect(dead_code, reason = "only the compiler looks at it")]
type Later<'a, T, Error = ReadError> = DatabaseFuture<'a, Result<T, Error>>;

macro_rules! reads {
    ($($method:ident($($argument:ty),*) -> $result:ty = [$($path:literal),*];)*) => {
        const PATHS: &[&str] = &[$($($path,)*)*];

        #[expect(dead_code, reason = "only the compiler looks at it")]
        struct ComparedReads;

        impl DatabaseReads for ComparedReads {
            $(fn $method(&self, $(_: $argument),*) -> $result { unreachable!() })*
        }
    };
}

reads! {
    // These three choose a view for other reads. The simulation's scenarios check them.
    after_writes(&JoinedTokens) -> Option<Arc<dyn Database>> = [];
    current(&JoinedTokens) -> Option<Arc<dyn Database>> = [];
    may_miss_writes() -> bool = [];

    query(QueryPlan) -> Later<'_, AnswerPage> = [
        "query?{question}&valid_at=each",
        "query?{question}&lens=vote_aware_consensus",
        "query?{question}&lens=epoch_aware:authority",
        "query?prefix={prefix}&detail=brief"
    ];
    scan_time(Consistency) -> Later<'_, Stamp> = ["constraints?context={subject}"];
    table(TablePlan) -> Later<'_, TablePage> = [
        "table?marks=true",
        "table.csv?columns=name,price",
        "statements?prefix={prefix}"
    ];
    count_rows(TablePlan) -> Later<'_, (RowCounts, TableReading)> = ["table/count"];
    review(ReviewPlan) -> Later<'_, ReviewState> = ["review?questions=2&seed=1"];
    decisions(TablePlan) -> Later<'_, DecisionPage> = ["decisions"];
    follow_table(TableFeedPlan) -> Later<'_, Box<dyn Feed>, FeedError> = [
        "table/changes?subject={subject}&follow=false&format=ndjson"
    ];
    history(Question, QueryPlan) -> Later<'_, HistoryPage> = ["history?{question}&limit=5"];
    changes(ChangesPlan) -> Later<'_, ChangesPage> = ["changes/count?from=1.0"];
    import_times(ClaimSearch) -> Later<'_, Option<RangeInclusive<Stamp>>> = [
        "changes?source={source}"
    ];
    search(SearchPlan, QueryPlan) -> Later<'_, HitPage> = ["search?q=Kribi&detail=brief"];
    unembedded(UnembeddedPlan) -> Later<'_, UnembeddedPage> = ["unembedded?model=m"];
    count_claims(CountPlan) -> Later<'_, CountPage> = ["terms?by=predicate"];
    contested(SubjectScope, ContestedPlan) -> Later<'_, ContestedPage> = ["contested?wait_ms=4000"];
    ranked(RankingPlan) -> Later<'_, RankedPage> = ["skeptic?ranked=true&compare=exact"];
    authors(SubjectScope, AuthorsPlan) -> Later<'_, SurveyedAuthors> = ["authors?wait_ms=4000"];
    draft(ActPlan) -> Later<'_, ActRound, ActError> = ["acts"];
    claim_effect(EffectPlan) -> Later<'_, Option<ClaimEffect>> = ["assert?effect=true"];
    record(RecordId, Option<Subject>) -> Later<'_, StoredEnvelope, RecordError> = [
        "records/{claim}"
    ];
    source(RecordId) -> DatabaseFuture<'_, Option<Source>> = ["sources/{source}/impact"];
    trace(RecordId, Option<Subject>) -> Later<'_, RecordTrace, RecordError> = ["trace/{claim}"];
    gold_standards(Stamp, usize) -> Later<'_, GoldPage> = ["gold"];
    predicates(SubjectScope) -> Later<'_, Vec<DefinedPredicate>> = ["predicates"];
    rules(RulePlan) -> Later<'_, Vec<ListedRule>> = ["rules"];
    aliases(AliasPlan) -> Later<'_, Vec<CountingAlias>> = ["aliases", "aliases?refused=true"];
    merge(MergeQuestion) -> Later<'_, StoredMerge> = ["merges?prefix={prefix}"];
    imports(ImportsPlan) -> Later<'_, ImportList> = ["imports"];
    next_import(NextImportPlan) -> Later<'_, NextImport> = ["imports/next?stem=stock"];
    identities(IdentityPlan) -> Later<'_, IdentityPage> = ["identities"];
    feed(FeedPlan) -> Later<'_, Box<dyn Feed>, FeedError> = [
        "feed?subject={subject}&from=start&follow=false&format=ndjson"
    ];
    export(Option<ExportPosition>, usize) -> Later<'_, ExportPage> = ["records?scope=node"];
    export_cluster() -> Later<'_, ClusterExport> = ["records?scope=cluster"];
}

/// One request for each path, about our team's latest claim. None if there is no such claim.
pub(super) fn every_read(script: &Script) -> Vec<HttpRequest> {
    let records = script.records(Team::Ours).iter().rev();
    let mut claims = records.filter_map(|it| Some((it, it.body().assertion()?)));
    let source = claims.clone().find_map(|(_, claim)| claim.source_hash);
    let Some((record, claim)) = claims.next() else {
        return Vec::new();
    };
    let act = json!({
        "act": "correct",
        "agent": claim.authors.as_slice()[0].to_string(),
        "now": EPOCH_MS,
        "subject": claim.subject.as_str(),
        "predicate": claim.predicate.as_str(),
        "values": [{"type": "Text", "value": "another"}],
    });
    let request = |path: &&str| {
        let filled = format!("/v1/{path}")
            .replace("{question}", "subject={subject}&predicate={predicate}")
            .replace("{subject}", claim.subject.as_str())
            .replace("{predicate}", claim.predicate.as_str())
            .replace("{prefix}", Team::Ours.prefix())
            .replace("{claim}", &record.id().to_string())
            .replace("{source}", &source.unwrap_or(record.id()).to_string());
        match *path {
            "acts" => HttpRequest::post(filled, act.to_string().into_bytes()),
            "assert?effect=true" => HttpRequest::post(filled, envelope_json(record.envelope())),
            _ => HttpRequest::get(filled),
        }
    };
    PATHS.iter().map(request).collect()
}

/// Whether only a node with a text index gives the full answer to the request.
pub(super) fn needs_text_index(request: &HttpRequest) -> bool {
    let routes = [
        "/search?",
        "/unembedded?",
        "/terms?",
        "/changes?source=",
        "/statements?",
    ];
    routes.iter().any(|it| request.path.contains(it))
}

/// Reduces a stream to its records or rows, whose order and batches may differ.
pub(super) fn content(response: Value) -> Value {
    let Value::Array(lines) = response else {
        return response;
    };
    let mut table = CopiedTable::default();
    lines.iter().for_each(|it| table.apply(it));
    let records = lines.iter().map(|it| it.get("record").unwrap_or(it));
    let records = records.filter(|it| it["signatures"].is_array());
    let records = records.map(|it| (text(&it["signatures"][0]["signature"]), it.clone()));
    json!({"records": Value::from_iter(records), "rows": table.rows})
}
