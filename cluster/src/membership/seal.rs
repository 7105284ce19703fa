//! Seals gossip packets with authenticated encryption: without the cluster key, a packet cannot be
//! read, forged or changed.
//!
//! It never decides what a packet means. It does not prevent the replay of an old packet.
//! Generations and incarnations make a replay harmless: its content is either outranked or still
//! true. The byte diagram is in `docs/internals/formats.md`.

use super::chance::SeededRng;
use super::refused::DropReason;
use super::settings::PACKET_BYTES_MAX;
use crate::ClusterId;
use chacha20poly1305::aead::inout::InOutBuf;
use chacha20poly1305::{AeadInOut, KeyInit, Tag, XChaCha20Poly1305, XNonce};
use std::fmt;

/// The secret that the nodes of a cluster share. Never shown, not even by `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct ClusterKey(pub [u8; 32]);

impl fmt::Debug for ClusterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterKey(..)")
    }
}

/// The keys of a cluster that a node accepts. During a key rotation some nodes use the old key and
/// some the new one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterKeys {
    /// The key that this node uses.
    pub key: ClusterKey,
    /// A second key that this node accepts from its peers during a rotation.
    pub also: Option<ClusterKey>,
}

impl From<&ClusterKey> for ClusterKeys {
    fn from(key: &ClusterKey) -> Self {
        Self {
            key: key.clone(),
            also: None,
        }
    }
}

const VERSION: u8 = 1;
const CLUSTER: usize = 16;
const NONCE: usize = 24;
const TAG: usize = 16;
/// Version and cluster: authenticated, but not encrypted.
const OPEN_BYTES: usize = 1 + CLUSTER;
/// The number of bytes that the seal adds to a packet.
pub(super) const SEAL_BYTES: usize = OPEN_BYTES + NONCE + TAG;

/// Encrypts and decrypts gossip packets with the cluster key.
pub(super) struct PacketSeal {
    cipher: XChaCha20Poly1305,
    also: Option<XChaCha20Poly1305>,
    cluster: Option<ClusterId>,
    nonces: SeededRng,
}

impl fmt::Debug for PacketSeal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Seal")
            .field("cluster", &self.cluster)
            .finish_non_exhaustive()
    }
}

impl PacketSeal {
    /// The seal of a cluster, or of a node that is in none yet. `nonces` must be unpredictable and
    /// never repeat.
    pub(super) fn new(keys: &ClusterKeys, cluster: Option<ClusterId>, nonces: SeededRng) -> Self {
        Self {
            cipher: cipher(&keys.key),
            also: keys.also.as_ref().map(cipher),
            cluster,
            nonces,
        }
    }

    /// Replaces the cluster's keys.
    pub(super) fn set_keys(&mut self, keys: &ClusterKeys) {
        (self.cipher, self.also) = (cipher(&keys.key), keys.also.as_ref().map(cipher));
    }

    /// Sets the cluster that the node belongs to.
    pub(super) fn set_cluster(&mut self, cluster: ClusterId) {
        self.cluster = Some(cluster);
    }

    /// Encrypts `plain` into a packet.
    pub(super) fn seal(&mut self, plain: &[u8]) -> Vec<u8> {
        let nonce: [u8; NONCE] = self.nonces.bytes();
        let mut packet = Vec::with_capacity(SEAL_BYTES + plain.len());
        packet.push(VERSION);
        packet.extend_from_slice(&self.cluster.map_or([0; CLUSTER], |cluster| cluster.0));
        packet.extend_from_slice(&nonce);
        packet.extend_from_slice(plain);
        let (head, body) = packet.split_at_mut(OPEN_BYTES + NONCE);
        let (open, _) = head.split_at(OPEN_BYTES);
        let tag =
            self.cipher
                .encrypt_inout_detached(&XNonce::from(nonce), open, InOutBuf::from(body));
        let tag = tag.expect("a packet is shorter than the 256 GiB that the cipher takes");
        packet.extend_from_slice(&tag);
        packet
    }

    /// The content of `packet`, if it was sealed with a key of the cluster, in this version, and
    /// not by another founded cluster.
    pub(super) fn open(&self, packet: &[u8]) -> Result<Vec<u8>, DropReason> {
        if packet.len() > PACKET_BYTES_MAX {
            return Err(DropReason::TooLong);
        }
        let (open, rest) = packet
            .split_first_chunk::<OPEN_BYTES>()
            .ok_or(DropReason::NoPacket)?;
        let (nonce, rest) = rest
            .split_first_chunk::<NONCE>()
            .ok_or(DropReason::NoPacket)?;
        let (body, tag) = rest.split_last_chunk::<TAG>().ok_or(DropReason::NoPacket)?;
        let [version, theirs @ ..] = open;
        if *version != VERSION {
            return Err(DropReason::OtherVersion);
        }
        let unseal = |cipher: &XChaCha20Poly1305| {
            let mut plain = body.to_vec();
            let nonce = XNonce::from(*nonce);
            let opened = cipher.decrypt_inout_detached(
                &nonce,
                open,
                InOutBuf::from(plain.as_mut_slice()),
                &Tag::from(*tag),
            );
            opened.ok().map(|()| plain)
        };
        let plain = unseal(&self.cipher)
            .or_else(|| self.also.as_ref().and_then(unseal))
            .ok_or(DropReason::OtherKey)?;
        let founded = *theirs != [0; CLUSTER];
        match self.cluster {
            Some(ours) if founded && ours.0 != *theirs => Err(DropReason::OtherCluster),
            Some(_) | None => Ok(plain),
        }
    }
}

fn cipher(key: &ClusterKey) -> XChaCha20Poly1305 {
    XChaCha20Poly1305::new(&blake3::derive_key("stemedb 2026 gossip packets v1", &key.0).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: ClusterKey = ClusterKey([3; 32]);
    const HERE: Option<ClusterId> = Some(ClusterId([1; 16]));
    const THERE: Option<ClusterId> = Some(ClusterId([2; 16]));

    fn seal(key: &ClusterKey, cluster: Option<ClusterId>) -> PacketSeal {
        PacketSeal::new(&key.into(), cluster, SeededRng::new(&[9; 32], "nonces"))
    }

    #[test]
    fn a_sealed_packet_can_be_opened_and_is_57_bytes_longer() {
        let packet = seal(&KEY, HERE).seal(b"who is there");
        assert_eq!(packet.len(), 12 + SEAL_BYTES);
        assert_eq!(SEAL_BYTES, 57);
        assert_eq!(
            seal(&KEY, HERE).open(&packet).expect("our own packet"),
            b"who is there"
        );
    }

    #[test]
    fn no_two_packets_share_a_nonce() {
        let mut seal = seal(&KEY, HERE);
        assert_ne!(seal.seal(b"same"), seal.seal(b"same"));
    }

    #[test]
    fn a_packet_of_another_key_is_refused_for_its_key_whatever_its_cluster() {
        for cluster in [None, HERE, THERE] {
            let packet = seal(&ClusterKey([4; 32]), cluster).seal(b"hello");
            assert_eq!(seal(&KEY, HERE).open(&packet), Err(DropReason::OtherKey));
        }
    }

    #[test]
    fn during_a_key_rotation_packets_under_either_key_are_accepted() {
        let old = KEY;
        let new = ClusterKey([4; 32]);
        let holding = |key: &ClusterKey, also: Option<&ClusterKey>| {
            let keys = ClusterKeys {
                key: key.clone(),
                also: also.cloned(),
            };
            PacketSeal::new(&keys, HERE, SeededRng::new(&[9; 32], "nonces"))
        };
        // Pair each step of a key rotation with the next one.
        let steps = [
            holding(&old, None),
            holding(&old, Some(&new)),
            holding(&new, Some(&old)),
            holding(&new, None),
        ];
        for (mut one, mut other) in steps.into_iter().zip([
            holding(&old, Some(&new)),
            holding(&new, Some(&old)),
            holding(&new, None),
            holding(&new, None),
        ]) {
            assert!(
                other.open(&one.seal(b"hello")).is_ok() && one.open(&other.seal(b"hello")).is_ok()
            );
        }
        let mut changing = holding(&old, Some(&new));
        assert_eq!(
            holding(&new, None).open(&changing.seal(b"hello")),
            Err(DropReason::OtherKey)
        );
        changing.set_keys(&(&new).into());
        assert!(holding(&new, None).open(&changing.seal(b"hello")).is_ok());
        assert_eq!(
            changing.open(&holding(&old, None).seal(b"hello")),
            Err(DropReason::OtherKey)
        );
    }

    #[test]
    fn clusters_that_share_a_key_refuse_each_other_but_accept_fresh_nodes() {
        let cases = [
            (HERE, THERE, false),
            (HERE, HERE, true),
            (HERE, None, true),
            (None, HERE, true),
            (None, None, true),
        ];
        for (ours, theirs, taken) in cases {
            let opened = seal(&KEY, ours).open(&seal(&KEY, theirs).seal(b"hello"));
            assert_eq!(opened.is_ok(), taken, "{ours:?} {theirs:?}");
        }
    }

    #[test]
    fn every_bit_of_a_packet_counts() {
        let packet = seal(&KEY, HERE).seal(b"hello");
        for bit in 0..packet.len() * 8 {
            let mut changed = packet.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert!(seal(&KEY, HERE).open(&changed).is_err(), "bit {bit}");
        }
    }

    #[test]
    fn packets_that_are_too_short_or_too_long_are_refused() {
        let packet = seal(&KEY, HERE).seal(b"");
        for length in 0..packet.len() {
            assert!(
                seal(&KEY, HERE).open(&packet[..length]).is_err(),
                "{length}"
            );
        }
        assert_eq!(
            seal(&KEY, HERE).open(&[VERSION; PACKET_BYTES_MAX + 1]),
            Err(DropReason::TooLong)
        );
    }

    #[test]
    fn the_key_is_never_shown() {
        assert_eq!(format!("{KEY:?}"), "ClusterKey(..)");
    }
}
