//! The demo's curator, who signs rules and decisions with the commands that a person would type.

use super::stage::DemoStage;
use crate::arguments::{AgentRoleCommand, CliCommand, IdentityCommand};
use crate::help;
use terminal::failure::CommandFailure;

const CURATOR: &str = "editor";
const RULES: &[u8] = include_bytes!("../../../../examples/countries/rules.toml");

/// Capitals that have changed while most packages have not: the country, the city and the reason.
pub(super) const DECISIONS: [[&str; 3]; 2] = [
    [
        "KZ",
        "Astana",
        "Nur-Sultan was renamed Astana in September 2022",
    ],
    [
        "GQ",
        "Ciudad de la Paz",
        "It replaced Malabo in January 2026",
    ],
];

impl DemoStage<'_, '_> {
    /// Signs rules and decisions for questions that the evidence leaves open or gets wrong.
    pub(super) fn curate(&mut self) -> Result<(), CommandFailure> {
        self.say(
            "All four sources have equal weight. A curator ranks them and decides two capitals",
        )?;
        let rules = self.write_file("rules.toml", RULES)?.display().to_string();
        self.type_in(&["identity", "add", "--name", CURATOR])?;
        self.type_in(&["identity", "publish", CURATOR])?;
        self.type_in(&["agent", "curator", "add", CURATOR])?;
        self.type_in(&["predicate", "rule", "apply", &rules, "--key", CURATOR])?;
        for [country, city, reason] in DECISIONS {
            let subject = format!("geo://country/{country}");
            let question = ["decide", &subject, "capital", city];
            self.type_in(&[&question[..], &["--reason", reason, "--key", CURATOR]].concat())?;
        }
        self.done("rules and decisions signed; answers now cite them")
    }

    /// Runs a command against the first node, and prints nothing.
    fn type_in(&mut self, words: &[&str]) -> Result<(), CommandFailure> {
        let typed = help::parse(["stemedb"].iter().chain(words));
        let typed = typed.map_err(|error| CommandFailure::Usage(error.to_string()))?;
        let (client, (_, admins)) = (self.first_client()?, self.nodes.clients()?);
        let keys = self.nodes.folder().join("keys");
        let mut discarded = Vec::new();
        let quiet = &mut self.console.onto(&mut discarded);
        quiet.is_json = true;
        match (typed.command, admins.first()) {
            (CliCommand::Identity(IdentityCommand::Add(it)), _) => it.run(&keys, quiet),
            (CliCommand::Identity(IdentityCommand::Manage(it)), _) => {
                it.run(|| Ok(client.clone()), &keys, quiet)
            }
            (CliCommand::Agent(AgentRoleCommand::Curator(it)), Some(admin)) => {
                it.run(admin, &|| Ok(client.clone()), &keys, quiet)
            }
            (CliCommand::Predicate(it), _) => it.run(&client, &keys, quiet),
            (CliCommand::Decide(it), _) => it.run(&client, &keys, quiet),
            _ => unreachable!("the curator types no other command"),
        }
    }
}
