//! `stemedb show report`: writes the claims on a subject, with their sources, as HTML or Markdown.

use answers::decided::{ClaimPlace, placed};
use answers::labels::{listed, other_periods, validity};
use answers::source_titles::{SourceTitles, sources_in};
use answers::survey::QuestionSurvey;
use answers::tables::ShowOptions;
use answers::{AliasTerms, ComparisonTerms};
use api_types::answer::{Answer, Claim, NamedSource};
use host::text_input::composed;
use model::Timestamp;
use signing::key_folder::KeyFolder;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::escaping::{html_text, markdown_text, web_address};
use terminal::failure::CommandFailure;
use terminal::file::OutputFile;
use terminal::text::{date, millionths, percent};
use terminal::time_flags;

/// The inline CSS of an HTML report, which keeps the page self-contained.
const STYLE: &str = "\
    body{font:16px/1.5 system-ui,sans-serif;max-width:60rem;margin:2rem auto;padding:0 1rem}\
    table{border-collapse:collapse;width:100%}\
    td,th{border-bottom:1px solid #ccc;padding:.3rem .6rem;text-align:left;vertical-align:top}\
    .contested{color:#b00}.share{white-space:nowrap}footer{color:#666;font-size:.85rem}";

/// The footnote that explains the two kinds of percentage in a report.
const LEGEND: &str = "The share of sources in a table is how the sources divide among the values. \
    A share after “Confidence” is the winner's part of the evidence, as the lens weighs it.";

/// Writes a report of the claims on a subject, with their sources.
#[derive(Clone, Debug, clap::Args)]
pub struct ReportCommand {
    /// The subject, like geo://country/BO
    pub subject: String,
    /// Only this predicate
    pub predicate: Option<String>,
    /// The file to write: HTML if it ends in .html, else Markdown [default: standard output]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// As known at this time
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_stamp_parameter)]
    pub as_of: Option<String>,
    /// Only claims valid at this time, like 2019 [default: a section for each period]
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_time_parameter)]
    pub valid_at: Option<String>,
    /// Whether aliases are followed.
    #[command(flatten)]
    pub aliases: AliasTerms,
    /// How to resolve conflicts, as in `query`
    #[arg(long)]
    pub lens: Option<String>,
    /// Flags that control when two values count as equal.
    #[command(flatten)]
    pub comparison: ComparisonTerms,
}

/// One claim, as a table row of a report.
struct ReportRow {
    value: String,
    share: String,
    who: String,
    when: String,
    /// Whether the claim supports or opposes the winning value.
    stance: &'static str,
    /// The address of the source, if it has one.
    address: Option<String>,
}

/// The section of a report for one predicate and period.
struct ReportSection {
    predicate: String,
    verdict: String,
    /// The explanation of the winning value, and of its confidence.
    finding: String,
    rows: Vec<ReportRow>,
}

impl ReportCommand {
    /// Queries the subject and writes the report.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses the request or does not respond, or the file cannot
    /// be written.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let mut parameters = vec![("subject", composed(&self.subject))];
        let others = [("predicate", &self.predicate), ("as_of", &self.as_of)];
        let given = others.into_iter();
        parameters
            .extend(given.filter_map(|(name, value)| Some((name, composed(value.as_ref()?)))));
        parameters.extend(self.comparison.parameters());
        parameters.extend(self.aliases.parameter());
        let moment = self.valid_at.as_deref().filter(|time| *time != "any");
        let mut survey = QuestionSurvey::new(client, "/v1/skeptic", parameters.clone(), moment);
        let mut show = ShowOptions::new(console, KeyFolder::new(keys, true).names());
        show.is_by_value = true;
        let mut titles = SourceTitles::default();
        let mut decisions = None;
        let mut sections = BTreeMap::new();
        while let Some(answers) = survey.page()? {
            let decisions = match &mut decisions {
                Some(decisions) => decisions,
                None => decisions.insert(self.decisions(client, &parameters, &survey.as_of)?),
            };
            let mut missing = sources_in(answers.iter().map(|(_, json)| json));
            missing.retain(|id| !survey.sources.contains_key(&id.to_string()));
            show.sources.extend(titles.of(client, missing)?);
            show.sources.extend(survey.sources.clone());
            show.agents.clone_from(&survey.agents);
            for (answer, _) in &answers {
                let key = section_key(answer);
                let section = section(answer, decisions.get(&key), &show);
                sections.extend(section.map(|section| (key, section)));
            }
        }
        let sections: Vec<_> = sections.into_values().collect();
        let time = &survey.as_of;
        let mut as_of = match time.parse::<model::Stamp>() {
            Ok(stamp) => format!("{} (--as-of {time})", crate::restore::time(stamp.ms())),
            Err(_no_stamp) => time.clone(),
        };
        let caveat = match survey.may_be_incomplete {
            true => ". This may be incomplete: the database has lost records",
            false => "",
        };
        if sections.is_empty() {
            let what = format!("there are no claims on {}{caveat}", self.subject);
            return Err(CommandFailure::Refused(what));
        }
        as_of += caveat;
        let is_html = |path: &PathBuf| {
            let ending = path.extension().map(|ending| ending.to_ascii_lowercase());
            ending.is_some_and(|ending| ending == "html" || ending == "htm")
        };
        let text = match self.out.as_ref().is_some_and(is_html) {
            true => html(&self.subject, &sections, &as_of),
            false => markdown(&self.subject, &sections, &as_of),
        };
        let Some(path) = &self.out else {
            console.out.write_all(text.as_bytes())?;
            return Ok(());
        };
        let written = OutputFile::create(path, 0o644).and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            file.finish()
        });
        written
            .map_err(|error| CommandFailure::of(format!("cannot write {}", path.display()), &error))
    }

    /// Fetches the resolved answer for each predicate and period, at the same `as_of` as the
    /// report's conflicts.
    fn decisions(
        &self,
        client: &NodeClient,
        parameters: &[(&'static str, String)],
        as_of: &str,
    ) -> Result<BTreeMap<SectionKey, Answer>, CommandFailure> {
        let mut parameters = parameters.to_vec();
        parameters.retain(|(name, _)| *name != "as_of");
        parameters.push(("as_of", as_of.to_owned()));
        parameters.extend(self.lens.clone().map(|lens| ("lens", lens)));
        let moment = self.valid_at.as_deref().filter(|time| *time != "any");
        let mut survey = QuestionSurvey::new(client, "/v1/query", parameters, moment);
        let mut decisions = BTreeMap::new();
        while let Some(answers) = survey.page()? {
            let named = answers.into_iter().map(|(it, _)| (section_key(&it), it));
            decisions.extend(named);
        }
        Ok(decisions)
    }
}

/// Orders sections: by predicate, and then the latest period first.
type SectionKey = (String, Reverse<Option<Option<i64>>>);

fn section_key(answer: &Answer) -> SectionKey {
    (
        answer.question().1.to_owned(),
        Reverse(answer.period().map(|it| it.valid_from)),
    )
}

fn section(
    answer: &Answer,
    decided: Option<&Answer>,
    show: &ShowOptions<'_, '_>,
) -> Option<ReportSection> {
    let periods = other_periods(answer);
    let period = answer
        .period()
        .and_then(|it| it.validity())
        .unwrap_or_default();
    let Answer::Conflict(answer) = answer else {
        return None;
    };
    let decided = decided.and_then(Answer::decided);
    let placed = decided.into_iter().flat_map(placed);
    let stances: BTreeMap<_, _> = placed
        .map(|(claim, place)| (&claim.id, place.stance()))
        .collect();
    let stances = &stances;
    let finding = decided.map(|decided| {
        let why = show.why(decided);
        [vec![why], show.remarks(decided)].concat().join(" ")
    });
    let rows = answer.conflict.values.iter().flat_map(|position| {
        let share = position
            .share
            .map_or_else(String::new, |share| percent(millionths(share.get())));
        position.claims.iter().map(move |claim| ReportRow {
            value: match validity(claim) == period {
                true => show.measured(claim),
                false => show.claimed(claim),
            },
            share: share.clone(),
            who: show.who(claim),
            when: Timestamp::from_ms(claim.timestamp).map_or_else(String::new, date),
            stance: stances.get(&claim.id).copied().unwrap_or_default(),
            address: address(claim, &show.sources),
        })
    });
    let rows: Vec<_> = rows.collect();
    let is_opposed = (rows.iter()).any(|row| row.stance == ClaimPlace::Opposing.stance());
    let decision = decided.and_then(|decided| decided.support.decision.as_ref());
    // The node's verdict considers only the shares of authors, so adjust it for decisions and
    // dissent.
    let verdict = match &*answer.conflict.verdict {
        "agreed" | "unanimous" if is_opposed && decision.is_some() => "decided",
        "contested" if decision.is_some_and(|it| !it.challenged) => "decided",
        "agreed" if is_opposed => "mostly agreed",
        verdict => verdict,
    };
    let finding = match rows.is_empty() && !periods.is_empty() {
        true => format!(
            "No claim is valid at that time. There are claims for {}.",
            listed(&periods)
        ),
        false => finding.unwrap_or_default(),
    };
    Some(ReportSection {
        predicate: match &answer.period {
            Some(period) => format!("{}, {}", answer.predicate, period.label),
            None => answer.predicate.clone(),
        },
        verdict: verdict.to_owned(),
        finding,
        rows,
    })
}

fn address(claim: &Claim, sources: &BTreeMap<String, Arc<NamedSource>>) -> Option<String> {
    web_address(&sources.get(claim.source_hash.as_ref()?)?.url)
}

fn markdown(subject: &str, sections: &[ReportSection], as_of: &str) -> String {
    let mut text = format!("# {}\n", markdown_text(subject));
    for section in sections {
        let predicate = markdown_text(&section.predicate);
        let verdict = &section.verdict;
        let finding = markdown_text(&section.finding);
        text += &format!(
            "\n## {predicate}: {verdict}\n\n{finding}\n\n\
             | value | share of sources | who | when | stance |\n|---|---|---|---|---|\n"
        );
        for row in &section.rows {
            let who = match &row.address {
                Some(address) => format!("[{}](<{address}>)", markdown_text(&row.who)),
                None => markdown_text(&row.who),
            };
            text += &format!(
                "| {} | {} | {who} | {} | {} |\n",
                markdown_text(&row.value),
                row.share,
                row.when,
                row.stance
            );
        }
    }
    text + &format!("\n{LEGEND}\n\nAs of {as_of}.\n")
}

fn html(subject: &str, sections: &[ReportSection], as_of: &str) -> String {
    let subject = html_text(subject);
    let mut text = format!(
        "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\">\
         <title>{subject}</title><style>{STYLE}</style>\n<h1>{subject}</h1>\n"
    );
    for section in sections {
        let predicate = html_text(&section.predicate);
        let verdict = html_text(&section.verdict);
        let finding = html_text(&section.finding);
        text += &format!(
            "<h2>{predicate}: <span class=\"{verdict}\">{verdict}</span></h2>\n\
             <p>{finding}</p>\n\
             <table><tr><th>value<th>share of sources<th>who<th>when<th>stance</tr>\n"
        );
        for row in &section.rows {
            let who = match &row.address {
                Some(address) => {
                    format!(
                        "<a href=\"{}\">{}</a>",
                        html_text(address),
                        html_text(&row.who)
                    )
                }
                None => html_text(&row.who),
            };
            let value = html_text(&row.value);
            let share = &row.share;
            let when = &row.when;
            let stance = row.stance;
            text += &format!(
                "<tr><td>{value}<td class=\"share\">{share}<td>{who}<td>{when}<td>{stance}</tr>\n"
            );
        }
        text += "</table>\n";
    }
    text + &format!(
        "<footer><p>{LEGEND}</p>As of {}.</footer></html>\n",
        html_text(as_of)
    )
}

#[test]
fn markup_in_claims_is_escaped() {
    let sections = [ReportSection {
        predicate: "is".to_owned(),
        verdict: "contested".to_owned(),
        finding: "“<b>” won.".to_owned(),
        rows: vec![ReportRow {
            value: "<script>|".to_owned(),
            share: "50 %".to_owned(),
            who: "a & b".to_owned(),
            when: "2026-12-22".to_owned(),
            stance: "opposing",
            address: Some("https://x.org/?a=\"b".to_owned()),
        }],
    }];
    let page = html("x://<b>", &sections, "1.0");
    assert!(
        !page.contains("<script>") && !page.contains("<b>"),
        "{page}"
    );
    assert!(
        page.contains("href=\"https://x.org/?a=&quot;b\">a &amp; b</a>"),
        "{page}"
    );
    let text = markdown("x", &sections, "1.0");
    assert!(text.contains("| &lt;script&gt;\\| | 50 % |"), "{text}");
}
