//! `stemedb cluster audit`: shows the questions that clients asked at every node, the claims they
//! were shown, and their other actions.

mod check;

use api_types::admin::{AuditedAnswer, AuditedQuestions, AuditedRequest, AuditedRequests};
use check::{AuditVerdict, ask_again};
use comfy_table::{Cell, CellAlignment};
use model::Timestamp;
use serde::de::DeserializeOwned;
use std::time::Duration;
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, TextTone, warn};
use terminal::failure::CommandFailure;
use terminal::text::{ago, counted, grouped, harmless};
use terminal::time_flags;

/// Maximum number of pages fetched from one node. A long audit log may yield many empty pages.
const PAGES_MAX: usize = 64;
/// Timeout for a page from another member, which may be paused.
const MEMBER_DEADLINE: Duration = Duration::from_secs(15);

/// Arguments of `cluster audit`: filters on the audit log.
#[derive(Clone, Debug, clap::Args)]
pub struct AuditCommand {
    /// Only questions about this subject, like geo://country/BO
    pub subject: Option<String>,
    /// Only from clients that give this name in X-Agent or User-Agent
    #[arg(long, value_name = "NAME")]
    pub agent: Option<String>,
    /// Only with the access key of that name
    #[arg(long, value_name = "NAME")]
    pub key: Option<String>,
    /// Shows other requests instead: writes, exports, feeds, reads by id, operators' changes, and
    /// requests refused because of their sender
    #[arg(long, conflicts_with_all = ["subject", "check"])]
    pub requests: bool,
    /// Only where this claim was in the answer; with --requests, who sent this record
    #[arg(long, value_name = "ID")]
    pub id: Option<String>,
    /// Only questions asked at that time or later
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_time_parameter)]
    pub since: Option<String>,
    /// Only questions asked before that time
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_time_parameter)]
    pub until: Option<String>,
    /// The maximum number of questions
    #[arg(long, default_value_t = 20, value_name = "NUMBER")]
    pub limit: usize,
    /// Asks each question again, as of the same time, and says whether the answer is the same
    #[arg(long)]
    pub check: bool,
}

impl AuditCommand {
    /// Prints the latest audit entries that match the filters, newest first.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if no node responds, or one refuses the request.
    pub fn run(
        &self,
        client: &NodeClient,
        admin: Option<&NodeClient>,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        // Each node has its own log, so no request may fail over once a live node is found.
        client.get("/v1/health", &[])?;
        let own = client.pinned();
        let others = (admin.into_iter().flat_map(NodeClient::members))
            .filter(|node| node.address() != own.address())
            .map(|node| node.within(MEMBER_DEADLINE));
        let nodes: Vec<_> = std::iter::once(own.clone()).chain(others).collect();
        if self.requests {
            let at = |request: &AuditedRequest| request.at;
            let open = |page: AuditedRequests| (page.requests, page.cursor);
            let requests = self.entries(&nodes, "/v1/audit/requests", open, at)?;
            return Ok(show_requests(&requests, console)?);
        }
        let open = |page: AuditedQuestions| (page.questions, page.cursor);
        let questions = self.entries(&nodes, "/v1/audit", open, |question| question.at)?;
        let mut shown = Vec::with_capacity(questions.len());
        for question in questions {
            let verdict = match self.check {
                true => ask_again(client, &question)?,
                false => None,
            };
            shown.push((question, verdict));
        }
        if console.is_json {
            Ok(print(&shown, console)?)
        } else {
            Ok(show(&shown, console)?)
        }
    }

    /// Fetches the latest entries from all nodes, newest first. `open` splits a page into its
    /// entries and its cursor.
    fn entries<Page: DeserializeOwned, Entry>(
        &self,
        nodes: &[NodeClient],
        path: &str,
        open: fn(Page) -> (Vec<Entry>, Option<String>),
        at: impl Fn(&Entry) -> u64,
    ) -> Result<Vec<Entry>, CommandFailure> {
        let mut entries = Vec::new();
        let mut unread = 0;
        for node in nodes {
            match self.entries_of(node, path, open) {
                Err(CommandFailure::Failed(why)) if unread + 1 < nodes.len() => {
                    unread += 1;
                    warn(&format!(
                        "the entries of {} are left out: {why}",
                        node.url()
                    ));
                }
                found => entries.extend(found?),
            }
        }
        entries.sort_by_key(|entry| std::cmp::Reverse(at(entry)));
        entries.truncate(self.limit);
        Ok(entries)
    }

    fn entries_of<Page: DeserializeOwned, Entry>(
        &self,
        node: &NodeClient,
        path: &str,
        open: fn(Page) -> (Vec<Entry>, Option<String>),
    ) -> Result<Vec<Entry>, CommandFailure> {
        let named = [
            ("subject", &self.subject),
            ("agent", &self.agent),
            ("key", &self.key),
            ("id", &self.id),
            ("since", &self.since),
            ("until", &self.until),
        ];
        let mut entries = Vec::new();
        let mut cursor = None;
        for _ in 0..PAGES_MAX {
            let mut parameters: Vec<_> = named
                .iter()
                .filter_map(|(name, value)| Some((*name, (*value).clone()?)))
                .collect();
            parameters.push(("limit", (self.limit - entries.len()).to_string()));
            parameters.extend(cursor.map(|cursor| ("cursor", cursor)));
            let page = node.get(path, &parameters)?.taken()?;
            let page = serde_json::from_value(page).map_err(|error| {
                CommandFailure::Failed(format!(
                    "cannot parse the response from {} ({error})",
                    node.url()
                ))
            })?;
            let (found, next) = open(page);
            entries.extend(found);
            cursor = next;
            if cursor.is_none() || entries.len() >= self.limit {
                break;
            }
        }
        Ok(entries)
    }
}

/// Prints the audit entries as JSON, one object per line.
fn print(
    shown: &[(AuditedAnswer, Option<AuditVerdict>)],
    console: &mut CommandConsole<'_>,
) -> std::io::Result<()> {
    for (question, verdict) in shown {
        let mut value = serde_json::to_value(question)?;
        if let (Some(object), Some(verdict)) = (value.as_object_mut(), verdict) {
            let is_same = match verdict {
                AuditVerdict::Same => Some(true),
                AuditVerdict::OtherRules => None,
                AuditVerdict::Different => Some(false),
            };
            object.insert("is_same".to_owned(), is_same.into());
        }
        console.line(value)?;
    }
    Ok(())
}

fn show_requests(
    requests: &[AuditedRequest],
    console: &mut CommandConsole<'_>,
) -> std::io::Result<()> {
    if console.is_json {
        return requests
            .iter()
            .try_for_each(|request| console.line(serde_json::to_value(request)?));
    }
    if requests.is_empty() {
        return console.line("No such request was made, or it is not kept any more.");
    }
    let mut table = console.table(&[
        "When", "Key", "Who", "Request", "Status", "Times", "Records",
    ]);
    for request in requests {
        let when =
            Timestamp::from_ms(request.at).map_or_else(String::new, |at| ago(at, console.now));
        let done = [Some(&request.request), request.body.as_ref()];
        let done: Vec<_> = done
            .into_iter()
            .flatten()
            .map(|text| harmless(text))
            .collect();
        let records = match request.records.as_slice() {
            [] => String::new(),
            [id] => console.id(&harmless(id)),
            ids => counted(ids.len() as u64, "record"),
        };
        table.add_row([
            Cell::new(when),
            Cell::new(request.key.as_deref().map(harmless).unwrap_or_default()),
            Cell::new(who(&request.agent, &request.address)),
            Cell::new(done.join(" ")),
            Cell::new(request.status),
            Cell::new(grouped(request.count)).set_alignment(CellAlignment::Right),
            Cell::new(records),
        ]);
    }
    console.line(table.trim_fmt())
}

/// Formats a client's self-reported name and its address as "NAME at ADDRESS".
fn who(agent: &Option<String>, address: &Option<String>) -> String {
    let who = [agent, address].into_iter().flatten();
    let who: Vec<_> = who.map(|who| harmless(who)).collect();
    who.join(" at ")
}

fn show(
    shown: &[(AuditedAnswer, Option<AuditVerdict>)],
    console: &mut CommandConsole<'_>,
) -> std::io::Result<()> {
    if shown.is_empty() {
        return console.line("No such question was asked, or it is not kept any more.");
    }
    let mut table = console.table(&["When", "Key", "Who", "Question", "Claims", ""]);
    for (question, verdict) in shown {
        let when =
            Timestamp::from_ms(question.at).map_or_else(String::new, |at| ago(at, console.now));
        let verdict = match verdict {
            None => String::new(),
            Some(AuditVerdict::OtherRules) => {
                "same claims, under the rules of another release".to_owned()
            }
            Some(AuditVerdict::Same) => console.paint(TextTone::Good, "same answer"),
            Some(AuditVerdict::Different) if question.key.is_some() => console.paint(
                TextTone::Warning,
                "different answer, or your key reads other subjects",
            ),
            Some(AuditVerdict::Different) => console.paint(TextTone::Warning, "different answer"),
        };
        let claims = match question.is_withheld() {
            true => "withheld".to_owned(),
            false => grouped(question.claims),
        };
        table.add_row([
            Cell::new(when),
            Cell::new(question.key.as_deref().map(harmless).unwrap_or_default()),
            Cell::new(who(&question.agent, &question.address)),
            Cell::new(harmless(&question.question)),
            Cell::new(claims).set_alignment(CellAlignment::Right),
            Cell::new(verdict),
        ]);
    }
    console.line(table.trim_fmt())
}
