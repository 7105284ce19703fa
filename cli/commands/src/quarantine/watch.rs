//! `stemedb record quarantine watch`: an automatic curator that follows the feed and quarantines
//! suspicious claims.
//!
//! It stores no state. After a restart it rereads recent claims and produces identical marks. It
//! skips claims that it has marked before, even if they were released since.

use super::mark::{Curator, Mark, RETRIES};
use super::rules::{ContentRules, FedClaim, OddClaim};
use model::{RecordId, Timestamp};
use serde_json::{Value, json};
use signing::identities::keys_of;
use signing::options::SigningOptions;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use stemedb_client::feed_stream::{FeedEvent, FeedStream};
use stemedb_client::typed::understood;
use stemedb_client::whole_answer::whole;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped, harmless};
use terminal::time_flags;

/// Number of past days to scan if `--since` is not given.
const DAYS_DEFAULT: u64 = 30;
const DAY_MS: u64 = 24 * 3600 * 1000;
/// Maximum number of characters of a value shown in a line of output.
const VALUE_CHARS_MAX: usize = 60;

/// Arguments of `record quarantine watch`.
#[derive(Clone, Debug, clap::Args)]
pub struct WatchCommand {
    /// Also looks at claims that arrived since this time [default: 30 days ago]
    #[arg(long, value_name = "TIME", value_parser = time_flags::since)]
    pub since: Option<Timestamp>,
    /// Exits after the existing claims instead of waiting for new ones
    #[arg(long)]
    pub once: bool,
    /// Shows the claims that it would set aside, and signs nothing
    #[arg(long)]
    pub dry_run: bool,
    /// The secret key of a curator [default: default.key in the key folder]
    #[arg(long, value_name = "FILE", env = "STEMEDB_KEY", hide_env_values = true)]
    pub key: Option<PathBuf>,
}

impl WatchCommand {
    /// Checks the existing claims and then, unless `--once` is given, follows the feed
    /// indefinitely.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if the key is not a curator's; [`CommandFailure::Failed`] if no
    /// node responds.
    pub(super) fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let signing = SigningOptions {
            key: self.key.clone(),
            timestamp: None,
        };
        let key = (!self.dry_run).then(|| signing.key(keys)).transpose()?;
        let format = client.format_version()?;
        let curator = key.as_ref().map(|key| Curator {
            client,
            key,
            format,
        });
        let own_keys = key.as_ref().map(|key| keys_of(client, key.agent_id()));
        let own_keys = own_keys.transpose()?.unwrap_or_default();
        let month = console.now.ms().saturating_sub(DAYS_DEFAULT * DAY_MS);
        let since = self.since.map_or(month, Timestamp::ms);
        let from = || format!("{since}.0");
        let mut marked = BTreeSet::new();
        if let Some(curator) = &curator {
            let own = [
                ("kind", "retraction".to_owned()),
                ("agent", curator.key.agent_id().to_string()),
            ];
            let mut feed = FeedStream::of(client, own.into(), from(), false);
            feed.read::<CommandFailure>(|event| {
                if let FeedEvent::Line(_, line) = event {
                    marked.extend(target(line));
                }
                Ok(())
            })?;
        }
        let mut rules = ContentRules::default();
        let mut looked_at = 0_u64;
        let mut set_aside = 0_u64;
        let claims = [("kind", "assertion".to_owned())];
        let mut feed = FeedStream::of(client, claims.into(), from(), !self.once);
        feed.read::<CommandFailure>(|event| {
            let FeedEvent::Line(_, line) = event else {
                return Ok(());
            };
            let Some(claim) = FedClaim::read(line) else {
                return Ok(());
            };
            looked_at += 1;
            let odd = match rules.judge(&claim) {
                None if claim.is_bold() && stands_alone(client, &claim)? => Some(OddClaim::Bold),
                odd => odd,
            };
            let copy = rules.take_overtaken().map(|copy| (copy, OddClaim::Copy));
            for (claim, odd) in copy.into_iter().chain(odd.map(|odd| (claim, odd))) {
                // Skip the signer's own claims: an author's mark would retract the claim instead.
                let is_own = own_keys.iter().any(|key| claim.authors.contains(key));
                if is_own || marked.contains(&claim.id) {
                    continue;
                }
                if let Some(curator) = &curator {
                    let received_at = Timestamp::from_ms(claim.received_at.ms());
                    curator.set_aside(&Mark {
                        claim: claim.id,
                        subject: &claim.subject,
                        why: odd.as_str(),
                        // A fixed timestamp makes repeated marks the same record.
                        timestamp: received_at.unwrap_or(console.now),
                    })?;
                }
                set_aside += 1;
                show(&claim, odd, console)?;
            }
            Ok(())
        })?;
        if console.is_json {
            return Ok(());
        }
        let looked_at = counted(looked_at, "claim");
        let set_aside = grouped(set_aside);
        let would = if self.dry_run { "would be " } else { "" };
        Ok(console.line(format_args!(
            "{looked_at} looked at, {set_aside} {would}set aside"
        ))?)
    }
}

/// The id of the claim that a retraction in the feed targets.
fn target(line: &Value) -> Option<RecordId> {
    RecordId::from_hex(line.pointer("/record/target")?.as_str()?)
}

/// Whether, when the claim arrived, all other authors disagreed and its author had no track record.
fn stands_alone(client: &NodeClient, claim: &FedClaim) -> Result<bool, CommandFailure> {
    let asked = [
        ("subject", claim.subject.clone()),
        ("predicate", claim.predicate.clone()),
        ("lens", "recency".to_owned()),
        ("as_of", claim.received_at.to_string()),
    ];
    let reply = client.persistently(RETRIES, || client.get("/v1/query", &asked))?;
    // If the query is refused for good, the claim is not known to stand alone.
    if !reply.is_success() && !reply.is_worth_retrying() {
        return Ok(false);
    }
    Ok(claim.stands_alone(&understood(whole(client, ("/v1/query", &asked), reply)?)?))
}

fn show(
    claim: &FedClaim,
    odd: OddClaim,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let id = claim.id.to_string();
    let why = odd.as_str();
    if console.is_json {
        let subject = &claim.subject;
        let predicate = &claim.predicate;
        console.line(json!({"id": id, "subject": subject, "predicate": predicate, "why": why}))?;
    } else {
        let value = claim.object.get("value").map(super::plain);
        let value: String = value.iter().flat_map(|value| value.chars()).collect();
        let short: String = value.chars().take(VALUE_CHARS_MAX).collect();
        let subject = harmless(&claim.subject);
        let predicate = harmless(&claim.predicate);
        let id = console.id(&id);
        let short = harmless(&short);
        console.line(format_args!("{id}  {subject}  {predicate}  {short}: {why}"))?;
    }
    Ok(console.out.flush()?)
}
