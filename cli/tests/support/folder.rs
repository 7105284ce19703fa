//! A node and a working folder, for tests that type commands as a person does.

use super::{NodeServer, program};
use serde_json::Value;
use std::process::{Command, Output};

/// A node, and a folder with files and keys in which commands run.
pub struct NodeFolder {
    pub node: NodeServer,
    pub folder: tempfile::TempDir,
}

impl NodeFolder {
    pub fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let node = NodeServer::start(&folder.path().join("data"), &[]);
        Self { node, folder }
    }

    pub fn write(&self, name: &str, content: &str) {
        std::fs::write(self.folder.path().join(name), content).unwrap();
    }

    /// Runs a command whose arguments are separated by bars or, if it has none, by blanks.
    pub fn output(&self, line: &str) -> Output {
        self.command(line).output().unwrap()
    }

    /// The standard output of a command that succeeds with this input.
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

    /// Both outputs of a command that succeeds.
    pub fn run(&self, line: &str) -> String {
        let output = self.succeeded(line);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    /// The standard output of a command that succeeds.
    pub fn prints(&self, line: &str) -> String {
        String::from_utf8(self.succeeded(line).stdout).unwrap()
    }

    /// The standard error of a command, whether or not it succeeds.
    pub fn warns(&self, line: &str) -> String {
        String::from_utf8(self.output(line).stderr).unwrap()
    }

    pub fn json(&self, line: &str) -> Value {
        let separator = if line.contains('|') { '|' } else { ' ' };
        serde_json::from_slice(&self.output(&format!("{line}{separator}--json")).stdout).unwrap()
    }

    /// Makes the key `cat`, which is the only one, and appoints it.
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
