//! `stemedb record embed`: adds a vector to each claim that has none of a model.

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

/// Timeout of a request to the service, which may have to load its model first.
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
    /// Stores the missing vectors page by page, so that an interrupted run keeps its work.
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
        let service = service.within(SERVICE_WAIT);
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
            let texts = Vec::from_iter(page.claims.iter().map(|claim| claim.text.as_str()));
            let mut vectors = Vec::new();
            for (claim, vector) in page.claims.iter().zip(service.embed_or_skip(&texts)?) {
                if let Some(vector) = vector {
                    vectors.push((claim, vector));
                } else {
                    skipped += 1;
                    let named = harmless(&format!("{} on {}", claim.id, claim.subject));
                    tell(format!(
                        "Skipped the claim {named}: the service refuses its text."
                    ));
                }
            }
            added += vectors.len() as u64;
            client.add_vectors(model, vectors, &key.secret, console.now)?;
            is_behind |= page.index_behind;
            progress.set_message(format!("Embedded {} claims", grouped(added)));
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
