//! A node and a working folder, for tests that type commands as a person does.

use super::{NodeServer, program, without_load_notices};
use serde_json::Value;
use std::process::{Command, Output};

/// A node, and a folder with files and keys in which commands run.
pub struct NodeFolder {
    pub node: NodeServer,
    pub folder: tempfile::TempDir,
}

impl NodeFolder {
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a node with these flags.
    pub fn start_with(flags: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let node = NodeServer::start(&folder.path().join("data"), flags);
        Self { node, folder }
    }

    pub fn write(&self, name: &str, content: &str) {
        std::fs::write(self.folder.path().join(name), content).unwrap();
    }

    /// Runs a command line, split at `|` if it contains one and at spaces otherwise. Notices that
    /// depend on the machine's load are left out.
    pub fn output(&self, line: &str) -> Output {
        without_load_notices(self.command(line).output().unwrap())
    }

    /// Runs a command that must succeed, with `input` on stdin, and returns its stdout.
    pub fn given(&self, line: &str, input: &str) -> String {
        self.write("input.txt", input);
        let input = std::fs::File::open(self.folder.path().join("input.txt")).unwrap();
        let output = self.command(line).stdin(input).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    pub fn command(&self, line: &str) -> Command {
        let separator = if line.contains('|') { '|' } else { ' ' };
        let mut command = Command::new(program());
        command
            .args(line.trim().split(separator))
            .current_dir(self.folder.path())
            .env("STEMEDB_URL", &self.node.url)
            .env("STEMEDB_ADMIN_URL", &self.node.admin_url)
            .env("STEMEDB_KEY_DIR", self.folder.path().join("keys"));
        command
    }

    /// Runs a command that must succeed, and returns stdout followed by stderr.
    pub fn run(&self, line: &str) -> String {
        let output = self.succeeded(line);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    /// Runs a command that must succeed, and returns its stdout.
    pub fn prints(&self, line: &str) -> String {
        String::from_utf8(self.succeeded(line).stdout).unwrap()
    }

    /// Runs a command, and returns its stderr whether or not it succeeds.
    pub fn warns(&self, line: &str) -> String {
        String::from_utf8(self.output(line).stderr).unwrap()
    }

    pub fn json(&self, line: &str) -> Value {
        let separator = if line.contains('|') { '|' } else { ' ' };
        serde_json::from_slice(&self.output(&format!("{line}{separator}--json")).stdout).unwrap()
    }

    /// Creates the identity `cat` as the folder's only signing key, and makes it a curator.
    pub fn add_curator(&self) {
        self.run("identity add --name cat");
        self.run("agent curator add cat");
    }

    fn succeeded(&self, line: &str) -> Output {
        let output = self.output(line);
        assert!(output.status.success(), "{line}: {output:?}");
        output
    }
}
