//! The nodes that a client may use, and the one that it uses now.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// The request with which a client begins to learn members. Shorter commands need none.
const FIRST_LEARNING_REQUEST: u64 = 3;
/// The number of requests after which a client learns the members again.
const LEARN_EVERY_REQUESTS: u64 = 1024;

/// A client's nodes. Its clones share them, so that only one of them has to detect a failure.
#[derive(Debug)]
pub(crate) struct KnownNodes {
    /// The URLs that the user named, without a slash at the end. Never empty.
    named: Vec<String>,
    usage: Mutex<NodeUsage>,
}

/// A node to which a client may fail over.
#[derive(Clone, Debug)]
pub(super) struct FailoverTarget {
    pub(super) url: String,
    /// For a learned member, the id that must answer at `url`.
    pub(super) node_id: Option<String>,
}

#[derive(Debug, Default)]
struct NodeUsage {
    /// The node in use; `None` until the first failover.
    current: Option<String>,
    members: Vec<FailoverTarget>,
    requests: u64,
}

impl KnownNodes {
    /// Splits a comma-separated list of URLs. A comma inside a URL, as in a password, is kept.
    pub(crate) fn parse(list: &str) -> Self {
        let mut urls = Vec::<String>::new();
        for part in list.split(',') {
            match urls.last_mut() {
                Some(url) if !part.contains("://") => url.extend([",", part]),
                _ => urls.push(part.to_owned()),
            }
        }
        let trimmed = urls.iter().map(|url| url.trim().trim_end_matches('/'));
        Self {
            named: trimmed.map(str::to_owned).collect(),
            usage: Mutex::default(),
        }
    }

    pub(crate) fn named(&self) -> &[String] {
        &self.named
    }

    pub(crate) fn first(&self) -> &str {
        self.named.first().map_or("", String::as_str)
    }

    /// The URL of `address` with the first node's scheme, so that a failover never drops TLS.
    pub(crate) fn url_of(&self, address: &str) -> String {
        let (scheme, _) = self.first().split_once("://").unwrap_or_default();
        format!("{scheme}://{address}")
    }

    pub(crate) fn current(&self) -> String {
        let current = self.usage().current.clone();
        current.unwrap_or_else(|| self.first().to_owned())
    }

    /// Makes `url` the node in use. Returns false if an earlier failover has done so.
    pub(super) fn switch_to(&self, url: &str) -> bool {
        self.usage().current.replace(url.to_owned()).as_deref() != Some(url)
    }

    /// Lists the named nodes and the learned members, except for those in `tried`.
    pub(super) fn others(&self, tried: &[String]) -> Vec<FailoverTarget> {
        let named = self.named.iter().map(|url| FailoverTarget {
            url: url.clone(),
            node_id: None,
        });
        let all = named.chain(self.usage().members.clone());
        all.filter(|node| !tried.contains(&node.url)).collect()
    }

    pub(super) fn set_members(&self, members: Vec<FailoverTarget>) {
        self.usage().members = members;
    }

    /// Counts a request, and returns true if it is time to learn the members.
    pub(super) fn count_request(&self) -> bool {
        let mut usage = self.usage();
        usage.requests += 1;
        usage.requests % LEARN_EVERY_REQUESTS == FIRST_LEARNING_REQUEST
    }

    fn usage(&self) -> MutexGuard<'_, NodeUsage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[test]
fn a_list_is_split_only_between_urls() {
    let nodes = KnownNodes::parse("http://ann:a,b@one:1/, https://two");
    assert_eq!(nodes.named(), ["http://ann:a,b@one:1", "https://two"]);
}
