//! The flags that name an embeddings service, and the notes of a search by meaning.

use crate::failure::CommandFailure;
use crate::time_flags::duration_ms;
use std::time::Duration;
use stemedb_client::EmbeddingService;
use stemedb_client::api_types::embedding::TIMEOUT_DEFAULT;

/// The variable with the service's API key. A flag would show the key in the list of processes.
const API_KEY_VARIABLE: &str = "STEMEDB_EMBED_API_KEY";

/// The note for a search by meaning while claims lack a vector.
const SOME_LACK_VECTORS: &str = "Some claims have no vector yet, and are found only by their \
    words. `stemedb record embed`, with the same --embed-url and --embed-model and a key that may \
    write, adds the vectors.";

/// The embeddings service with which claims are found by their meaning.
#[allow(rustdoc::bare_urls, reason = "the comments are the help")]
#[derive(Clone, Debug, Default, clap::Args)]
pub struct EmbeddingFlags {
    /// An OpenAI-compatible embeddings service, like http://127.0.0.1:11434/v1. Its key, if any, is
    /// in $STEMEDB_EMBED_API_KEY
    #[arg(
        long,
        value_name = "URL",
        env = "STEMEDB_EMBED_URL",
        hide_env_values = true
    )]
    pub embed_url: Option<String>,
    /// The model that makes the vectors, like all-minilm
    #[arg(
        long,
        value_name = "NAME",
        env = "STEMEDB_EMBED_MODEL",
        hide_env_values = true
    )]
    pub embed_model: Option<String>,
    /// How long the service may take for a text [default: 30s; 2m in `record embed`]
    #[arg(
        long,
        value_name = "TIME",
        env = "STEMEDB_EMBED_TIMEOUT",
        hide_env_values = true
    )]
    #[arg(value_parser = duration_ms)]
    pub embed_timeout: Option<u64>,
}

/// The threshold of a search by meaning.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct SimilarityFlag {
    /// The least cosine similarity of a claim without the words; 0.78 suits E5 [default: 0.3]
    #[arg(
        long,
        value_name = "NUMBER",
        env = "STEMEDB_EMBED_SIMILARITY",
        hide_env_values = true
    )]
    #[arg(value_parser = similarity)]
    pub similarity: Option<f64>,
}

impl SimilarityFlag {
    /// The parameter of a search by meaning, if the flag is given.
    pub fn parameter(self) -> Option<(&'static str, String)> {
        self.similarity.map(|it| ("similarity", it.to_string()))
    }
}

fn similarity(text: &str) -> Result<f64, &'static str> {
    let number = text.parse().ok().filter(|it| (0.0..=1.0).contains(it));
    number.ok_or("expected a number from 0 to 1")
}

impl EmbeddingFlags {
    /// Returns the client of the service, or `None` if no service is named.
    pub fn service(&self) -> Result<Option<EmbeddingService>, CommandFailure> {
        let key = std::env::var(API_KEY_VARIABLE).ok();
        let given = [&self.embed_url, &self.embed_model, &key]
            .map(|text| text.as_deref().map(str::trim).filter(|it| !it.is_empty()));
        match given {
            [None, None, _] => Ok(None),
            [Some(url), Some(model), key] => {
                let wait = self
                    .embed_timeout
                    .map_or(TIMEOUT_DEFAULT, Duration::from_millis);
                Ok(Some(EmbeddingService::new(url, model, key)?.within(wait)))
            }
            _ => Err(Self::incomplete()),
        }
    }

    /// The failure of a command that lacks one of the two flags.
    pub fn incomplete() -> CommandFailure {
        let what = "an embeddings service needs both --embed-url and --embed-model";
        CommandFailure::Usage(what.to_owned())
    }
}

/// The note, if any, for a search by meaning, given whether some claims lack a vector.
pub fn lacking_note(are_lacking: Result<bool, CommandFailure>) -> Option<String> {
    match are_lacking {
        Ok(are_lacking) => are_lacking.then(|| SOME_LACK_VECTORS.to_owned()),
        Err(failure) => Some(format!("Some claims may have no vector: {failure}.")),
    }
}

/// The note for a search that could not use the meaning of its words.
pub fn words_only(failure: &CommandFailure) -> String {
    format!("This search used words only: {failure}.")
}
