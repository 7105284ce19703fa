//! Three sources disagree, and the node at `STEMEDB_URL` says which value wins.

use std::error::Error;
use std::io::{Write as _, stdout};
use std::time::UNIX_EPOCH;
use stemedb_client::api_types::answer::Answer;
use stemedb_client::model::Timestamp;
use stemedb_client::model::record::{Object, Text};
use stemedb_client::{NodeClient, SigningKey, claim, sign};

fn main() -> Result<(), Box<dyn Error>> {
    let url = std::env::var("STEMEDB_URL").unwrap_or_else(|_| "http://127.0.0.1:18180".into());
    let access_key = std::env::var("STEMEDB_ACCESS_KEY").ok();
    let node = NodeClient::new(&url)?.with_key(access_key.map(|key| key.parse()).transpose()?);

    let now_ms = UNIX_EPOCH.elapsed()?.as_millis().try_into()?;
    let now = Timestamp::from_ms(now_ms).ok_or("the clock is wrong")?;
    for (source, city) in [(1, "Sucre"), (2, "Sucre"), (3, "La Paz")] {
        // A real author generates 32 random bytes once, and keeps them secret.
        let key = SigningKey::from_bytes(&[source; 32]);
        let value = Object::Text(Text::new(city)?);
        let claim = claim(&key, "example://bolivia", "capital", value, now)?;
        node.submit(&sign(claim, &key)?)?;
    }

    let page = node.query(&[("subject", "example://bolivia"), ("predicate", "capital")])?;
    for answer in page.result.answers {
        if let Answer::Decision(decided) = answer
            && let Some(winner) = decided.winner
        {
            writeln!(stdout(), "{}: {}", winner.object, decided.explanation)?;
        }
    }
    Ok(())
}
