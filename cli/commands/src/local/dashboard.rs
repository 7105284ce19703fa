//! The link that opens a folder's dashboard with its owner as curator.
//!
//! The link's fragment has the access key and a signing key. Browsers never send a fragment, and
//! the page removes it from the address.

use super::curators;
use super::folder::LocalFolder;
use signing::key_folder::{NamedKey, write_new};
use std::process::{Command, Stdio};
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;
use url::form_urlencoded::Serializer;

/// The program that opens a file in the user's browser.
const OPENER: &str = if cfg!(target_os = "macos") {
    "open"
} else {
    "xdg-open"
};

/// A running node on a folder, as its owner reaches it.
pub(super) struct OpenedFolder<'a> {
    pub(super) folder: &'a LocalFolder,
    pub(super) url: &'a str,
    pub(super) access_key: &'a str,
}

impl OpenedFolder<'_> {
    /// Makes the folder's key for the dashboard a curator, and returns the link to the table under
    /// `prefix`.
    pub(super) fn link(&self, prefix: &str, admin: &NodeClient) -> Result<String, CommandFailure> {
        let file = self.folder.state_file("dashboard.key");
        if !file.exists() {
            NamedKey::generate("dashboard")?.write(&file)?;
        }
        let key = NamedKey::read(&file)?;
        curators::appoint(self.folder, admin, key.agent_id())?;
        let terms = Serializer::new(String::new())
            .append_pair("prefix", prefix)
            .append_pair("access_key", self.access_key)
            .append_pair("signing_key", &key.secret_hex())
            .finish();
        Ok(format!("{}/#/table?{terms}", self.url))
    }

    /// Opens the link in a browser, if there is one. It goes through a private file, because other
    /// users can read a command's arguments.
    pub(super) fn browse(&self, link: &str) -> Result<(), CommandFailure> {
        let file = self.folder.state_file("dashboard.html");
        std::fs::remove_file(&file).ok();
        let link = link.replace('&', "&amp;");
        let page = format!("<!DOCTYPE html><meta http-equiv=refresh content=\"0;url={link}\">\n");
        write_new(&file, &page)?;
        let mut opener = Command::new(OPENER);
        opener
            .arg(file)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        // Without a browser, the user has the printed link.
        opener.spawn().ok();
        Ok(())
    }
}
