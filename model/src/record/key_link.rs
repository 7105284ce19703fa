//! A signed statement about the keys of an identity.
//!
//! One link alone proves nothing: [`crate::identities`] decides which links are in force.

use super::field::Authors;
use super::{OpaqueKind, OpaqueTopic, RecordBody};
use crate::canonical::{MemberReader, MemberWriter};
use crate::id::{AgentId, RecordId};
use crate::refusal::{InputRefusal, RefusalCode};
use crate::time::Timestamp;

/// A change to one key of an identity. Not signed. It is stored in the global partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyLink {
    /// The agents that sign the link.
    pub authors: Authors,
    /// When the authors made the link.
    pub timestamp: Timestamp,
    /// The identity, which is named by its first key.
    pub identity: AgentId,
    /// The key that the link is about.
    pub key: AgentId,
    /// The change that the authors make to the key.
    pub change: KeyChange,
}

/// The change that a [`KeyLink`] makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyChange {
    /// The key belongs to the identity. The key must sign this to consent, and so must a key of the
    /// identity or a curator, in the same record or in another.
    Join,
    /// The key is no longer used. Its records still count.
    Retire,
    /// The key may be in other hands. Its records that are accepted after this one do not count.
    Revoke,
    /// Cancels the link with this id, which must name the same identity and key.
    Undo(RecordId),
}

impl KeyChange {
    /// Parses a change from its word and, for `undo`, the id of the link that it cancels.
    ///
    /// # Errors
    ///
    /// An [`InputRefusal`] if the word is unknown, or if `link` is not given exactly for `undo`.
    pub fn new(word: &str, link: Option<RecordId>) -> Result<Self, InputRefusal> {
        let refuse = |code, field, expected| Err(InputRefusal::new(code, field, expected));
        match (word, link) {
            ("join", None) => Ok(Self::Join),
            ("retire", None) => Ok(Self::Retire),
            ("revoke", None) => Ok(Self::Revoke),
            ("undo", Some(link)) => Ok(Self::Undo(link)),
            ("undo", None) => refuse(RefusalCode::MissingField, "link", "the id of a key link"),
            ("join" | "retire" | "revoke", Some(_)) => refuse(
                RefusalCode::UnknownField,
                "link",
                "this field only with the change `undo`",
            ),
            _ => refuse(
                RefusalCode::UnknownValue,
                "change",
                "one of `join`, `retire`, `revoke`, `undo`",
            ),
        }
    }

    /// The change's name in records.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Join => "join",
            Self::Retire => "retire",
            Self::Revoke => "revoke",
            Self::Undo(_) => "undo",
        }
    }
}

impl KeyLink {
    /// Parses a body as a key link; `None` if it is another kind of record.
    pub fn of(body: &RecordBody) -> Option<Self> {
        let RecordBody::Opaque(opaque) = body else {
            return None;
        };
        Self::from_canonical(&opaque.canonical)
    }

    /// Returns the link if it is well-formed.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::NotDistinct`] if a key joins the identity that it names itself.
    pub fn checked(self) -> Result<Self, InputRefusal> {
        if self.change == KeyChange::Join && self.key == self.identity {
            let expected = "another key than the identity's first";
            return Err(InputRefusal::new(RefusalCode::NotDistinct, "key", expected));
        }
        Ok(self)
    }
}

impl OpaqueKind for KeyLink {
    const KIND: &str = "key_link";
    const SINCE: u16 = 4;
    const LIST: Option<u8> = Some(25);

    fn authors(&self) -> &Authors {
        &self.authors
    }

    fn write(&self, members: &mut MemberWriter) {
        members.put("timestamp", &self.timestamp);
        members.put("identity", &self.identity);
        members.put("key", &self.key);
        members.put_word("change", self.change.as_str());
        if let KeyChange::Undo(link) = &self.change {
            members.put("link", link);
        }
    }

    fn read(members: &MemberReader) -> Option<Self> {
        let link = Self {
            authors: members.get("authors")?,
            timestamp: members.get("timestamp")?,
            identity: members.get("identity")?,
            key: members.get("key")?,
            change: KeyChange::new(members.word("change"), members.get("link")?).ok()?,
        };
        link.checked().ok()
    }

    /// An empty topic, because a link applies on all subjects.
    fn topic(self) -> OpaqueTopic {
        OpaqueTopic::NONE
    }
}

#[test]
fn a_link_has_one_spelling_and_reads_back() {
    let link = |change, key| KeyLink {
        authors: Authors::new(vec![AgentId([1; 32])]).unwrap(),
        timestamp: Timestamp::from_ms(5).unwrap(),
        identity: AgentId([2; 32]),
        key: AgentId([key; 32]),
        change,
    };
    let undo = link(KeyChange::Undo(RecordId([4; 32])), 3);
    let [one, two, three, four] = ["01", "02", "03", "04"].map(|byte| byte.repeat(32));
    let text = format!(
        "{{\"authors\":[\"{one}\"],\"change\":\"undo\",\"identity\":\"{two}\",\"key\":\"{three}\",\
         \"kind\":\"key_link\",\"link\":\"{four}\",\"timestamp\":5,\"v\":1}}"
    );
    assert_eq!(undo.canonical(), text.as_bytes());
    assert_eq!(KeyLink::from_canonical(text.as_bytes()), Some(undo));
    let other = text.replace("undo", "join");
    assert_eq!(KeyLink::from_canonical(other.as_bytes()), None);
    let reads_back = |link: KeyLink| KeyLink::from_canonical(&link.canonical()) == Some(link);
    assert!(reads_back(link(KeyChange::Join, 3)) && reads_back(link(KeyChange::Retire, 2)));
    assert!(!reads_back(link(KeyChange::Join, 2)));
}
