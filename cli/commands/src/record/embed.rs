//! `stemedb record embed`: adds a vector to each claim that has none of a model.

use api_types::embedding::BATCH_TEXTS_MAX;
use host::text_input::composed;
use serde_json::json;
use signing::key_folder::KeyFolder;
use std::path::Path;
use std::time::Duration;
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, tell};
use terminal::embedding_flags::EmbeddingFlags;
use terminal::failure::CommandFailure;
use terminal::text::{grouped, harmless};
use terminal::waiting::tell_of_wait;

/// The default timeout of a request to the service.
const SERVICE_WAIT: Duration = Duration::from_secs(120);

/// Adds vectors to claims.
#[derive(Clone, Debug, clap::Args)]
pub struct EmbedCommand {
    /// The service that makes the vectors.
    #[command(flatten)]
    pub embedding: EmbeddingFlags,
    /// Only on subjects with this prefix
    #[arg(long)]
    pub prefix: Option<String>,
    /// Signs with the key of this name, which is made on first use
    #[arg(long, default_value = "embedder")]
    pub name: String,
}

impl EmbedCommand {
    /// Stores the missing vectors as they come, so that an interrupted run keeps its work.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the service or the node refuses a request or does not answer.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let service = self
            .embedding
            .service()?
            .ok_or_else(EmbeddingFlags::incomplete)?;
        let wait = self
            .embedding
            .embed_timeout
            .map_or(SERVICE_WAIT, Duration::from_millis);
        let service = service
            .within(wait)
            .patient(|_| tell_of_wait("the embeddings service"));
        let model = service.model();
        let key = KeyFolder::new(keys, false).key_of(&self.name)?;
        let mut terms = Vec::from_iter(self.prefix.as_deref().map(|it| ("prefix", composed(it))));
        terms.push(("writable", "true".to_owned()));
        let progress = console.spinner("Embedding claims");
        let dimensions = service.dimensions()?;
        let mut added = 0;
        let mut skipped = 0_u64;
        let mut is_behind = false;
        loop {
            let page = client.unembedded(model, dimensions, &terms)?;
            for claims in page.claims.chunks(BATCH_TEXTS_MAX) {
                let done =
                    client.embed_claims(&service, dimensions, claims, &key.secret, console.now)?;
                for (claim, why) in &done.skipped {
                    let named = format!("{} on {}: {why}", claim.id, claim.subject);
                    tell(format!("Skipped the claim {}.", harmless(&named)));
                }
                added += done.added as u64;
                skipped += done.skipped.len() as u64;
                progress.set_message(format!("Embedded {} claims", grouped(added)));
                for claim in &done.suspects {
                    let named = harmless(&format!("{} on {}", claim.id, claim.subject));
                    tell(format!("The service's last request had the claim {named}."));
                }
                if let Some(failure) = done.failure {
                    let stored =
                        format!("stopped after {} vectors, which are stored", grouped(added));
                    return Err(CommandFailure::of(stored, &failure));
                }
            }
            is_behind |= page.index_behind;
            let Some(cursor) = page.cursor else {
                break;
            };
            terms.retain(|(name, _)| *name != "cursor");
            terms.push(("cursor", cursor));
        }
        progress.finish_and_clear();
        if console.is_json {
            let model = model.as_str();
            let result = json!({
                "model": model,
                "embedded": added,
                "skipped": skipped,
                "index_behind": is_behind,
            });
            return Ok(console.json(&result)?);
        }
        console.line(match added {
            0 if skipped == 0 => format!("No claim lacks a vector of {model}."),
            1 => format!("Added 1 vector of {model}."),
            _ => format!("Added {} vectors of {model}.", grouped(added)),
        })?;
        if is_behind {
            console.line("The index is behind: run this again for the latest claims.")?;
        }
        Ok(())
    }
}
