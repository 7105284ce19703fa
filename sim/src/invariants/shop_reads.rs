//! Reads of the imported shops, and the results that they must have according to queries.

use super::InvariantVerdict;
use crate::client::{HttpRequest, SHOPS_PREFIX};
use crate::run::{RunFailure, SimRun};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The state for which shops are searched.
const SEARCHED_STATE: &str = "open";

/// The state of each shop that a read lists, by the shop's subject.
pub(super) type ShopStates = BTreeMap<String, Value>;

/// The routes that are compared with queries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ShopReadKind {
    Table,
    Search,
    History,
    Changes,
}

/// A read as of a stable time.
#[derive(Debug)]
pub(super) struct ShopRead {
    pub(super) kind: ShopReadKind,
    pub(super) node: usize,
    /// The time since which changes are listed.
    pub(super) from: String,
    pub(super) as_of: String,
    /// The town of the shop whose history is read.
    pub(super) town: usize,
}

impl ShopRead {
    pub(super) const KINDS: [ShopReadKind; 4] = [
        ShopReadKind::Table,
        ShopReadKind::Search,
        ShopReadKind::History,
        ShopReadKind::Changes,
    ];

    pub(super) fn path(&self) -> String {
        let Self { from, as_of, .. } = self;
        let shops = format!("prefix={SHOPS_PREFIX}&aliases=ignore&limit=100");
        match self.kind {
            ShopReadKind::Table => format!("/v1/table?{shops}&columns=state&as_of={as_of}"),
            ShopReadKind::Search => {
                format!("/v1/search?{shops}&predicate=state&q={SEARCHED_STATE}&as_of={as_of}")
            }
            ShopReadKind::History => format!(
                "/v1/history?subject={}&predicate=state&aliases=ignore&as_of={as_of}",
                self.shop()
            ),
            ShopReadKind::Changes => {
                format!("/v1/changes?{shops}&predicate=state&from={from}&to={as_of}")
            }
        }
    }

    /// Whether a response claims to have all results.
    pub(super) fn is_whole(page: &Value) -> bool {
        at(page, "/meta/cursor").is_null() && at(page, "/meta/index_behind") != true
    }

    /// The states in a response to this read. A change shows the state after it.
    pub(super) fn shown(&self, page: &Value) -> ShopStates {
        match self.kind {
            ShopReadKind::Table => states(page, "/result/rows", "/subject", "/cells/state/value"),
            ShopReadKind::Search => {
                let state = "/answer/winner/object/value";
                states(page, "/result/hits", "/answer/subject", state)
            }
            ShopReadKind::History => {
                let state = page.pointer("/result/steps/0/holds/values/0/value");
                ShopStates::from_iter(state.map(|it| (self.shop(), it.clone())))
            }
            ShopReadKind::Changes => {
                states(page, "/result/changes", "/subject", "/after/values/0/value")
            }
        }
    }

    /// The states that the response must have had. Each shop has one source, so the winner is its
    /// only candidate.
    pub(super) fn expected(&self, run: &mut SimRun) -> Result<ShopStates, RunFailure> {
        let mut shops = queried(run, &self.as_of)?;
        match self.kind {
            ShopReadKind::Table => {}
            ShopReadKind::Search => shops.retain(|_, state| state == SEARCHED_STATE),
            ShopReadKind::History => shops.retain(|shop, _| *shop == self.shop()),
            ShopReadKind::Changes => {
                for (shop, before) in queried(run, &self.from)? {
                    if *shops.entry(shop.clone()).or_default() == before {
                        shops.remove(&shop);
                    }
                }
            }
        }
        Ok(shops)
    }

    fn shop(&self) -> String {
        format!("{SHOPS_PREFIX}{}/registry/1", self.town)
    }
}

/// Checks that every node lists the disputes on shops that a scan finds.
pub(super) fn disputes_differ(run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
    let subjects = |page: Value, list| {
        BTreeSet::from_iter(states(&page, list, "/subject", "/predicate").into_keys())
    };
    let shops = format!("prefix={SHOPS_PREFIX}&limit=100");
    let scan = format!("/v1/skeptic?{shops}&open=questions&valid_at=each&aliases=follow");
    for node in run.staying() {
        let right = subjects(read(run, node, &scan)?, "/result/answers");
        let list = read(run, node, &format!("/v1/contested?{shops}&wait_ms=2000"))?;
        let seen = subjects(list, "/result/questions");
        if seen != right {
            return Ok(Err(format!(
                "node {node} lists the disputes {seen:?}, but a scan finds {right:?}"
            )));
        }
    }
    Ok(Ok(()))
}

/// The state of each shop that has one at a time.
fn queried(run: &mut SimRun, as_of: &str) -> Result<ShopStates, RunFailure> {
    let node = run.staying().first().copied().unwrap_or_default();
    let terms = "predicate=state&aliases=ignore&detail=brief&limit=1000";
    let page = read(
        run,
        node,
        &format!("/v1/query?prefix={SHOPS_PREFIX}&{terms}&as_of={as_of}"),
    )?;
    let mut shops = states(&page, "/result/answers", "/subject", "/winner/object/value");
    shops.retain(|_, state| !state.is_null());
    Ok(shops)
}

/// Reads from a cluster at rest, which must answer.
fn read(run: &mut SimRun, node: usize, path: &str) -> Result<Value, RunFailure> {
    match run.ask(node, HttpRequest::get(path))? {
        Ok(answer) if answer.status == 200 => Ok(answer.json()),
        other => {
            let answer = other.map(|it| it.text());
            Err(RunFailure::Broken(format!("{path} fails: {answer:?}")))
        }
    }
}

/// Collects a subject and a state from each item of a list. All three are JSON pointers.
fn states(page: &Value, list: &str, subject: &str, state: &str) -> ShopStates {
    let items = at(page, list).as_array().into_iter().flatten();
    let pair = |it| Some((at(it, subject).as_str()?.to_owned(), at(it, state).clone()));
    items.filter_map(pair).collect()
}

fn at<'a>(value: &'a Value, pointer: &str) -> &'a Value {
    value.pointer(pointer).unwrap_or_default()
}
