//! Compares the copies that clients keep from streams: of the table, and of a prefix's records.

use super::Comparison;
use crate::agreement::database::TestDatabase;
use crate::agreement::history::{Order, Team};
use crate::agreement::json::{difference, items, text};
use crate::agreement::reference::RightAnswers;
use api_types::answer::CountedGap;
use serde_json::{Value, json};
use sim::client::{CopiedRows, CopiedTable, HttpRequest, TABLE_TERMS};

/// A client that resumes the table's changes from its cursor after each step.
#[derive(Debug, Default)]
pub(crate) struct TableFollower {
    table: CopiedTable,
    cursor: Option<String>,
}

impl TableFollower {
    fn resume(&mut self, database: &mut TestDatabase) {
        let from = self.cursor.as_deref().unwrap_or("start");
        let path = format!("/v1/table/changes?{TABLE_TERMS}&follow=false&format=ndjson");
        for line in items(&database.get(&format!("{path}&from={from}"))) {
            self.table.apply(line);
            if let Some(cursor) = line["cursor"].as_str() {
                self.cursor = Some(cursor.to_owned());
            }
        }
    }
}

/// A second database that gets our team's records from the feed of its prefix.
#[derive(Debug)]
pub(crate) struct PrefixCopy {
    database: TestDatabase,
    /// The parameter that selects one predicate, or nothing.
    filter: &'static str,
    cursor: String,
}

impl PrefixCopy {
    /// A copy of all predicates, and one of a predicate that imports have and no alias joins.
    pub(crate) fn whole_and_narrow() -> [Self; 2] {
        ["", "&predicate=name"].map(Self::new)
    }

    fn new(filter: &'static str) -> Self {
        Self {
            filter,
            database: TestDatabase::found(1, false),
            cursor: "start".to_owned(),
        }
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.database.now_ms()
    }

    /// Takes the records that the feed has for the `orders` of one step. No feed carries rulings,
    /// or says that an import is erased, so these are taken from the orders themselves.
    pub(crate) fn follow(&mut self, original: &mut TestDatabase, orders: &[Order]) {
        for order in orders {
            let is_repeated = match order {
                Order::Rule(..) | Order::Sleep(_) => true,
                Order::Erase(_, body) => body["import"].as_str().is_some_and(|id| self.has(id)),
                Order::Store(_) | Order::Repeat(_) | Order::Wait(_) => false,
            };
            if is_repeated {
                self.database.carry_out(order, Team::Ours);
            }
        }
        let prefix = Team::Ours.prefix();
        let terms = format!("prefix={prefix}/{}&from={}", self.filter, self.cursor);
        let path = format!("/v1/feed?{terms}&follow=false&format=ndjson");
        for line in items(&original.get(&path)) {
            if let Some(record) = line.get("record").or(line.pointer("/detail/record")) {
                (self.database).store(record.to_string().into_bytes(), Team::Ours);
            } else if let Some(id) = line.get("erased") {
                self.erase(text(id));
            } else if let Some(cursor) = line.get("cursor") {
                text(cursor).clone_into(&mut self.cursor);
            }
        }
        self.database.rest();
    }

    fn has(&mut self, id: &str) -> bool {
        let request = HttpRequest::get(format!("/v1/records/{id}"));
        self.database.ask_all(&[request])[0]["code"] != "not_found"
    }

    /// A feed names all erased records, also those that the copy never had.
    fn erase(&mut self, id: &str) {
        if self.has(id) {
            let erasure = Order::Erase("/v1/admin/erase", json!({"id": id}));
            self.database.carry_out(&erasure, Team::Ours);
        }
    }
}

impl Comparison<'_> {
    /// The copy of our prefix has the same values, and the same verdicts on its claims.
    pub(crate) fn prefix_copy(&mut self, copy: &mut PrefixCopy) {
        let filter = copy.filter;
        let copy = &mut copy.database;
        copy.pass_until_ms(self.right.as_of_ms);
        let as_of_ms = copy.now_ms();
        let seen = RightAnswers::read(copy, "follow", as_of_ms);
        let [seen, right] = [&seen, &self.right.modes[1]].map(|answers| {
            let ours = format!("subject={}/", Team::Ours.prefix());
            let mut values = answers.holding();
            let is_copied =
                |question: &str| question.starts_with(&ours) && question.ends_with(filter);
            values.retain(|question, _| is_copied(question));
            let verdicts = answers.verdicts.iter();
            let verdicts = verdicts.filter(|(_, it)| is_copied(&it.question));
            let verdicts = verdicts.map(|(id, it)| (id, format!("{it:?}")));
            json!({"values": values, "verdicts": Value::from_iter(verdicts)})
        });
        let asked = format!("its answers{filter}");
        (self.found).expect("copy of a prefix", &asked, &seen, &right);
    }

    /// The table's changes lead to the table, both for a client that resumes the stream and for
    /// one that stays connected.
    pub(crate) fn table_feeds(&mut self, follower: &mut TableFollower) {
        let mut right = CopiedRows::new();
        let page = self.restarted.get(&format!("/v1/table?{TABLE_TERMS}"));
        for row in items(&page["result"]["rows"]) {
            let rows = right.entry(row["subject"].to_string()).or_default();
            rows.push(row.clone());
        }
        let right = json!({"rows": right, "fault": null});
        let shown = |it: &CopiedTable| json!({"rows": it.rows, "fault": it.fault});

        // A stream does not end while a merge is unfinished.
        if !page["meta"]
            .to_string()
            .contains(CountedGap::UNFINISHED_MERGE)
        {
            follower.resume(self.running);
            (self.found).expect(
                "resumed table feed",
                "its copy",
                &shown(&follower.table),
                &right,
            );
        }
        let subscription = self.running.run.cluster.subscriptions()[0].clone();
        let live = || shown(subscription.received().table.as_ref().unwrap());
        (self.running).eventually(|_| difference(&live(), &right).is_none());
        (self.found).expect("live table feed", "its copy", &live(), &right);
    }
}
