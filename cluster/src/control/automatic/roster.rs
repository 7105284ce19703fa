//! The roster: the names of the nodes that a cluster is to have.

use crate::placement::NODES_MAX;

/// The distinct names of the nodes that a cluster should have, in the order given. An empty roster
/// means that the cluster is switched off, not that its nodes should be removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roster(Vec<String>);

/// Why a list of names is not a valid roster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RosterError {
    /// The list has more names than a cluster can have nodes.
    #[error("the roster has more than {NODES_MAX} names")]
    TooLong,
    /// A line contains a character that is not allowed in a name.
    #[error("the line {0:?} is not a valid node name")]
    NoName(String),
    /// A name is repeated, perhaps in the place of another one.
    #[error("the roster lists {0} twice")]
    Twice(String),
}

impl Roster {
    /// Builds a roster from these names.
    ///
    /// # Errors
    ///
    /// [`RosterError`] if a name is invalid or repeated, or there are too many.
    pub fn of(names: impl IntoIterator<Item = String>) -> Result<Self, RosterError> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:".contains(&byte);
        let mut distinct = Vec::new();
        for name in names {
            if !name.bytes().all(is_allowed) {
                return Err(RosterError::NoName(name));
            } else if distinct.contains(&name) {
                return Err(RosterError::Twice(name));
            } else if distinct.len() == NODES_MAX {
                return Err(RosterError::TooLong);
            }
            distinct.push(name);
        }
        Ok(Self(distinct))
    }

    /// Reads a name from each line. `#` begins a comment.
    ///
    /// # Errors
    ///
    /// [`RosterError`] if a name is invalid or repeated, or there are too many.
    pub fn parse(text: &str) -> Result<Self, RosterError> {
        let lines = text.trim_start_matches('\u{feff}').lines();
        let names = lines
            .filter_map(|line| line.split('#').next())
            .map(str::trim);
        Self::of(names.filter(|name| !name.is_empty()).map(str::to_owned))
    }

    /// The node names, in the order given.
    pub fn names(&self) -> &[String] {
        &self.0
    }

    /// Whether the roster contains `name`.
    pub fn lists(&self, name: &str) -> bool {
        self.0.iter().any(|listed| listed == name)
    }

    /// Whether the node with this name should leave: the roster is not empty, and omits it.
    pub fn leaves_out(&self, name: &str) -> bool {
        !self.0.is_empty() && !self.lists(name)
    }
}

#[test]
fn a_roster_is_read_as_editors_save_it_and_a_slip_is_refused() {
    let roster = Roster::parse("\u{feff}# ours\r\ndb-1\r\n\r\n  db-2 # rack 4\r\nfd00::3").unwrap();
    assert_eq!(roster.names(), ["db-1", "db-2", "fd00::3"]);
    assert!(roster.leaves_out("db-4") && !roster.leaves_out("db-2"));
    assert!(!Roster::parse("\n").unwrap().leaves_out("db-1"));
    let refusal = |text| Roster::parse(text).unwrap_err().to_string();
    assert_eq!(
        refusal("a, b"),
        "the line \"a, b\" is not a valid node name"
    );
    assert_eq!(refusal("a\nb\na"), "the roster lists a twice");
    let endless = (0..).map(|number: u64| number.to_string());
    assert_eq!(Roster::of(endless), Err(RosterError::TooLong));
}
