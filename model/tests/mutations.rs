//! Mutates signatures in many ways. Single verification, batch verification and an independent
//! library must agree on each.
//!
//! The oracle is ed25519-zebra (ZIP 215) with the two demands that our rule adds: A and R re-encode
//! to the same bytes, and A is not of small order. `MUTATIONS=1000000` tries more than the usual
//! 100,000.

use curve25519_dalek::constants::{ED25519_BASEPOINT_POINT, EIGHT_TORSION};
use curve25519_dalek::edwards::{CompressedEdwardsY, EdwardsPoint};
use curve25519_dalek::scalar::Scalar;
use ed25519_dalek::{Signer, SigningKey};
use model::acceptance::{SignatureItem, verify, verify_batch};
use model::{AgentId, Signature};
use sha2::{Digest, Sha512};
use std::collections::BTreeSet;

/// How many threads share the work.
const LANES: usize = 4;
/// The group order L, little-endian.
const ORDER: [u8; 32] = [
    0xed, 0xd3, 0xf5, 0x5c, 0x1a, 0x63, 0x12, 0x58, 0xd6, 0x9c, 0xf7, 0xa2, 0xde, 0xf9, 0xde, 0x14,
    0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x10,
];

/// A deterministic stream of random choices.
struct MutationDraws(blake3::OutputReader);

impl MutationDraws {
    fn new(seed: u64) -> Self {
        Self(
            blake3::Hasher::new()
                .update(&seed.to_le_bytes())
                .finalize_xof(),
        )
    }

    fn bytes<const N: usize>(&mut self) -> [u8; N] {
        let mut bytes = [0; N];
        self.0.fill(&mut bytes);
        bytes
    }

    fn below(&mut self, limit: usize) -> usize {
        u32::from_le_bytes(self.bytes()) as usize % limit
    }

    fn scalar(&mut self) -> Scalar {
        Scalar::from_bytes_mod_order_wide(&self.bytes())
    }

    fn torsion(&mut self) -> EdwardsPoint {
        EIGHT_TORSION[self.below(8)]
    }
}

#[derive(Clone, Debug)]
struct SignatureCase {
    agent: [u8; 32],
    message: Vec<u8>,
    r: [u8; 32],
    s: [u8; 32],
}

impl SignatureCase {
    fn signature(&self) -> Signature {
        let mut bytes = [0; 64];
        bytes[..32].copy_from_slice(&self.r);
        bytes[32..].copy_from_slice(&self.s);
        Signature(bytes)
    }

    fn item(&self) -> SignatureItem<'_> {
        SignatureItem {
            agent: AgentId(self.agent),
            message: &self.message,
            signature: self.signature(),
        }
    }

    /// Constructs a signature with the key `[a]B + key_torsion` and `R = [r]B + r_torsion`.
    fn by_hand(
        a: Scalar,
        r: Scalar,
        key_torsion: EdwardsPoint,
        r_torsion: EdwardsPoint,
        message: Vec<u8>,
    ) -> Self {
        let agent = (EdwardsPoint::mul_base(&a) + key_torsion).compress().0;
        let commitment = (EdwardsPoint::mul_base(&r) + r_torsion).compress().0;
        let hash = Sha512::new()
            .chain_update(commitment)
            .chain_update(agent)
            .chain_update(&message)
            .finalize();
        let k = Scalar::from_bytes_mod_order_wide(&hash.into());
        Self {
            agent,
            message,
            r: commitment,
            s: (r + k * a).to_bytes(),
        }
    }
}

/// A non-canonical encoding of the same point, if it has one: y + p for y < 19, or a flipped sign
/// for x = 0.
fn other_encoding(bytes: [u8; 32]) -> [u8; 32] {
    let mut other = bytes;
    if bytes[1..31].iter().all(|byte| *byte == 0) && bytes[31] & 0x7f == 0 && bytes[0] < 19 {
        other = [0xff; 32];
        other[0] = 0xed + bytes[0];
        other[31] = 0x7f | bytes[31] & 0x80;
    } else {
        other[31] ^= 0x80;
    }
    other
}

fn bent(draws: &mut MutationDraws, keys: &[SigningKey]) -> SignatureCase {
    let message = draws.bytes::<48>().to_vec();
    let key = &keys[draws.below(keys.len())];
    let honest = key.sign(&message).to_bytes();
    let mut case = SignatureCase {
        agent: key.verifying_key().to_bytes(),
        message,
        r: honest[..32].try_into().unwrap(),
        s: honest[32..].try_into().unwrap(),
    };
    let bit = |draws: &mut MutationDraws, bytes: &mut [u8]| {
        let place = draws.below(bytes.len() * 8);
        bytes[place / 8] ^= 1 << (place % 8);
    };
    match draws.below(12) {
        0 => {}
        1 => bit(draws, &mut case.agent),
        2 => bit(draws, &mut case.r),
        3 => bit(draws, &mut case.s),
        4 => bit(draws, &mut case.message),
        5 => case.s = plus_order(case.s),
        6 | 7 => {
            let a = draws.scalar();
            let r = draws.scalar();
            let at = draws.torsion();
            let rt = draws.torsion();
            case = SignatureCase::by_hand(a, r, at, rt, case.message);
        }
        8 => {
            case = SignatureCase::by_hand(
                Scalar::ZERO,
                draws.scalar(),
                draws.torsion(),
                draws.torsion(),
                case.message,
            )
        }
        9 => {
            case = SignatureCase::by_hand(
                draws.scalar(),
                Scalar::ZERO,
                draws.torsion(),
                draws.torsion(),
                case.message,
            )
        }
        10 => {
            case.r = other_encoding(draws.torsion().compress().0);
            case.s = draws.scalar().to_bytes();
        }
        _ => {
            case.agent = other_encoding(draws.torsion().compress().0);
            case.r = ED25519_BASEPOINT_POINT.compress().0;
            case.s = Scalar::ONE.to_bytes();
        }
    }
    if draws.below(20) == 0 {
        case.r = other_encoding(case.r);
    }
    case
}

/// S + L, if it fits.
fn plus_order(s: [u8; 32]) -> [u8; 32] {
    let mut carry = 0;
    let mut sum = [0; 32];
    for (place, byte) in sum.iter_mut().enumerate() {
        let total = u16::from(s[place]) + u16::from(ORDER[place]) + carry;
        [*byte, _] = total.to_le_bytes();
        carry = total >> 8;
    }
    sum
}

/// The verdict of ed25519-zebra, with our extra checks for canonical encoding and weak keys.
fn oracle(case: &SignatureCase) -> bool {
    let point = |bytes: [u8; 32]| {
        CompressedEdwardsY(bytes)
            .decompress()
            .filter(|point| point.compress().0 == bytes)
    };
    let strict =
        point(case.r).is_some() && point(case.agent).is_some_and(|point| !point.is_small_order());
    let signature = ed25519_zebra::Signature::from_bytes(&case.signature().0);
    strict
        && ed25519_zebra::VerificationKey::try_from(case.agent)
            .is_ok_and(|key| key.verify(&signature, &case.message).is_ok())
}

/// The results of verifying one thread's share of the signatures.
#[derive(Default)]
struct VerdictCounts {
    accepted: usize,
    refused: usize,
    distinct: BTreeSet<Signature>,
}

#[test]
#[ignore = "a slow variant"]
fn on_100_000_bent_signatures_single_batch_and_oracle_agree() {
    let wanted: usize = std::env::var("MUTATIONS").map_or(100_000, |count| count.parse().unwrap());
    let keys: Vec<_> = (1..=5)
        .map(|byte| SigningKey::from_bytes(&[byte; 32]))
        .collect();
    let keys = keys.as_slice();
    let all = std::thread::scope(|scope| {
        let lanes = (0..LANES)
            .map(|lane| scope.spawn(move || agree_on(wanted.div_ceil(LANES), lane, keys)));
        let lanes: Vec<_> = lanes.collect();
        lanes
            .into_iter()
            .map(|lane| lane.join().unwrap())
            .collect::<Vec<_>>()
    });
    let sum = |of: fn(&VerdictCounts) -> usize| all.iter().map(of).sum::<usize>();
    let accepted = sum(|counts| counts.accepted);
    let refused = sum(|counts| counts.refused);
    assert!(
        accepted > wanted / 5 && refused > wanted / 5,
        "{accepted} accepted, {refused} refused"
    );
    let distinct: BTreeSet<_> = all.into_iter().flat_map(|counts| counts.distinct).collect();
    assert!(distinct.len() > wanted * 9 / 10);
}

/// Checks at least `wanted` signatures, using every [`LANES`]th seed from `lane` on.
fn agree_on(wanted: usize, lane: usize, keys: &[SigningKey]) -> VerdictCounts {
    let mut counts = VerdictCounts::default();
    for seed in (lane as u64..).step_by(LANES) {
        let mut draws = MutationDraws::new(seed);
        let length = 1 + draws.below(200);
        let cases: Vec<_> = (0..length).map(|_| bent(&mut draws, keys)).collect();
        let oracle: Vec<_> = cases.iter().map(oracle).collect();
        let single: Vec<_> = cases
            .iter()
            .map(|case| verify(&AgentId(case.agent), &case.message, &case.signature()))
            .collect();
        assert_eq!(
            single,
            oracle,
            "seed {seed}: {:?}",
            first_difference(&cases, &single, &oracle)
        );
        let batch = verify_batch(&cases.iter().map(SignatureCase::item).collect::<Vec<_>>());
        assert_eq!(
            batch,
            single,
            "seed {seed}: {:?}",
            first_difference(&cases, &batch, &single)
        );
        let good: Vec<_> = cases
            .iter()
            .zip(&single)
            .filter(|(_, good)| **good)
            .map(|(case, _)| case.item())
            .collect();
        assert!(
            verify_batch(&good).iter().all(|good| *good),
            "seed {seed}: the good ones among themselves"
        );
        counts.accepted += good.len();
        counts.refused += cases.len() - good.len();
        counts
            .distinct
            .extend(cases.iter().map(|case| case.signature()));
        if counts.accepted + counts.refused >= wanted {
            break;
        }
    }
    counts
}

fn first_difference(cases: &[SignatureCase], a: &[bool], b: &[bool]) -> Option<SignatureCase> {
    cases
        .iter()
        .zip(a.iter().zip(b))
        .find(|(_, (a, b))| a != b)
        .map(|(case, _)| case.clone())
}
