//! Reads a gossip packet before foca does: its sender, its receiver, and the members that it
//! mentions.
//!
//! It makes only one change: a greeting to an unknown receiver is addressed to this node. Layout
//! and meaning are foca's: a header, the number of members in two bytes, big-endian, and the
//! members, all in Postcard.

use super::identity::MemberIdentity;
use foca::{Header, Member, Message};

/// A decrypted gossip packet.
#[derive(Debug)]
pub(super) struct GossipPacket {
    /// The sender, the receiver and the message.
    pub(super) header: Header<MemberIdentity>,
    /// The members that the packet mentions.
    pub(super) members: Vec<Member<MemberIdentity>>,
    plain: Vec<u8>,
}

impl GossipPacket {
    /// Parses a decrypted packet that `own` received. `None` if it is malformed.
    pub(super) fn read(plain: Vec<u8>, own: &MemberIdentity) -> Option<Self> {
        let (mut header, rest) =
            postcard::take_from_bytes::<Header<MemberIdentity>>(&plain).ok()?;
        let members = read_members(rest)?;
        if !header.dst.is_anybody() {
            return Some(Self {
                header,
                members,
                plain,
            });
        }
        let greeting = header.message == Message::Announce && rest.is_empty();
        header.dst = *own;
        let plain = postcard::to_allocvec(&header).ok()?;
        greeting.then_some(Self {
            header,
            members,
            plain,
        })
    }

    /// The decrypted bytes, to pass to the foca gossip library.
    pub(super) fn plain(&self) -> &[u8] {
        &self.plain
    }

    /// The packet's sender, followed by every member that the packet mentions.
    pub(super) fn names(&self) -> impl Iterator<Item = &MemberIdentity> {
        std::iter::once(&self.header.src).chain(self.members.iter().map(Member::id))
    }
}

fn read_members(bytes: &[u8]) -> Option<Vec<Member<MemberIdentity>>> {
    let Some((count, mut rest)) = bytes.split_first_chunk::<2>() else {
        return bytes.is_empty().then(Vec::new);
    };
    let mut members = Vec::new();
    for _ in 0..u16::from_be_bytes(*count) {
        let (member, after) = postcard::take_from_bytes(rest).ok()?;
        members.push(member);
        rest = after;
    }
    rest.is_empty().then_some(members)
}
