//! Prefetches the node's statement list while the file is still being read.
//!
//! The list depends on the subject prefix and the sources of the whole file, which the first claims
//! usually reveal. If they do not, or if anything fails, the pages are discarded and fetched again.

use api_types::answer::StatementList;
use std::fs::File;
use std::io::{BufRead as _, BufReader, Seek as _, Write as _};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use stemedb_client::NodeClient;

/// The parameters of `GET /v1/statements`.
pub(super) type ListTerms = Vec<(&'static str, String)>;

/// A thread that prefetches the node's stored statements, one page per permit.
#[derive(Debug)]
pub(super) struct EarlyPages {
    terms: ListTerms,
    permits: SyncSender<()>,
    fetching: JoinHandle<Option<FetchedPages>>,
}

/// The prefetched pages, in order from the start of the list.
#[derive(Debug)]
pub(super) struct FetchedPages {
    /// The page bodies, each terminated by a zero byte, which cannot occur in JSON.
    file: File,
    /// The cursor of the next page; `None` if the list is complete.
    pub(super) cursor: Option<String>,
}

impl EarlyPages {
    pub(super) fn begin(client: NodeClient, terms: ListTerms) -> Option<Self> {
        let (permits, permitted) = sync_channel(1);
        let asked = terms.clone();
        let fetch = move || fetch(&client, &asked, &permitted);
        Some(Self {
            terms,
            permits,
            fetching: std::thread::Builder::new().spawn(fetch).ok()?,
        })
    }

    /// Lets the prefetch thread fetch one more page of stored statements. This pacing keeps a short
    /// file from fetching a long list.
    pub(super) fn permit_page(&self) {
        self.permits.try_send(()).ok(); // the thread is busy or finished
    }

    /// Stops prefetching and returns the pages; `None` if it failed or used other `terms`.
    pub(super) fn end(self, terms: &ListTerms) -> Option<FetchedPages> {
        drop(self.permits);
        (self.terms == *terms).then(|| self.fetching.join().ok()?)?
    }
}

impl FetchedPages {
    pub(super) fn read(self) -> impl Iterator<Item = std::io::Result<StatementList>> {
        let pages = BufReader::new(self.file).split(0);
        pages.map(|page| Ok(serde_json::from_slice(&page?)?))
    }
}

fn fetch(client: &NodeClient, terms: &ListTerms, permits: &Receiver<()>) -> Option<FetchedPages> {
    let mut file = tempfile::tempfile().ok()?;
    let mut cursor = None;
    loop {
        let mut asked = terms.clone();
        asked.extend(cursor.map(|cursor| ("cursor", cursor)));
        let page = client.get_in_turn("/v1/statements", &asked).ok()?;
        file.write_all(page.is_success().then_some(&page.body)?)
            .ok()?;
        file.write_all(&[0]).ok()?;
        cursor = page.cursor();
        if cursor.is_none() || permits.recv().is_err() {
            file.rewind().ok()?;
            return Some(FetchedPages { file, cursor });
        }
    }
}
