//! Reads the records that a database has ever had, in force or not, from its feed.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use stemedb_client::feed_stream::{FeedEvent, FeedStream};
use stemedb_client::{ClientError, NodeClient};

/// A record in the feed.
#[derive(Debug, Deserialize)]
pub struct PastRecord<Body> {
    /// The id of the record.
    pub id: String,
    /// The fields of the record.
    pub record: Body,
}

/// Reads the records that pass the feed's `filters` and have the fields of `Body`. `on_silence` is
/// called while the node scans without finding any.
pub fn past_records<Body: DeserializeOwned>(
    client: &NodeClient,
    filters: &[(&'static str, &str)],
    on_silence: impl Fn(),
) -> Result<Vec<PastRecord<Body>>, ClientError> {
    let filters = filters.iter().map(|&(name, it)| (name, it.to_owned()));
    let mut feed = FeedStream::of(client, filters.collect(), "start".to_owned(), false);
    let mut found = Vec::<PastRecord<Body>>::new();
    let read = feed.read::<ClientError>(|event| {
        match event {
            FeedEvent::Line(line, _) => {
                found.extend(serde_json::from_str::<PastRecord<Body>>(line).ok());
            }
            FeedEvent::Silence => on_silence(),
        }
        Ok(())
    });
    match read {
        // An earlier release may not know this kind of record.
        Err(ClientError::Problem {
            code: Some(code), ..
        }) if code == "unknown_value" => Ok(Vec::new()),
        done => done.map(|()| found),
    }
}
