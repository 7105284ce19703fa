//! An operator's changes to the machine of a node: its zone, its cluster key and its build.

use super::SimCluster;
use ::cluster::control::{FormatVersion, VersionRange};
use ::cluster::membership::ClusterKey;
use node::settings::ZoneName;

impl SimCluster {
    /// Moves a node to a zone, from its next start on.
    ///
    /// # Panics
    ///
    /// If `zone` is not a valid zone name.
    #[expect(clippy::expect_used, reason = "the scenario supplies the name")]
    pub fn set_zone(&mut self, node: usize, zone: &str) {
        tracing::info!(target: "sim", node, zone, "the node is moved");
        self.host(node)
            .set_zone(ZoneName::parse(zone).expect("a name"));
    }

    /// Takes the next step of a cluster key rotation, as `stemedb cluster keygen --rotate` does.
    /// `with_sets` also rotates the set key, like `--sets`. No node gets the new file yet.
    pub fn rotate_key(&mut self, with_sets: bool) {
        let mut fresh = || {
            let mut fresh = ClusterKey([0; 32]);
            self.chance.fill(&mut fresh.0);
            fresh
        };
        let key = fresh();
        let sets = with_sets.then(fresh);
        (self.keys, _) = self.keys.rotated(key, sets);
    }

    /// Gives a node the current cluster key file and makes it reload the file, as SIGHUP does.
    pub fn give_key(&mut self, node: usize) {
        self.note(node, "is given the current cluster key");
        self.host(node).give_keys(&self.keys);
    }

    /// Installs a build that supports format and protocol versions up to `max`. The node runs it
    /// from its next start.
    pub fn install(&mut self, node: usize, max: u16) {
        tracing::info!(target: "sim", node, max, "another build is installed");
        self.host(node).install(VersionRange {
            max: FormatVersion(max),
            ..VersionRange::SHIPPED
        });
    }
}
