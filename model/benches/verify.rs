//! Benchmarks signature verification: one by one, in batches, and with ed25519-zebra's batch
//! verifier for comparison.
//!
//! The figure to watch is the time per signature; criterion prints it as elements a second. Few
//! keys: 8 agents sign everything; many: every signature has its own agent. Messages are the 48
//! bytes that records are signed over.

use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use ed25519_dalek::{Signer, SigningKey};
use model::acceptance::{KeyCache, SignatureItem, verify, verify_batch_with};
use model::canonical::signing_message;
use model::{AgentId, RecordId, Signature};
use rand_core_06::{CryptoRng, RngCore};
use std::hint::black_box;

struct SignedMessage {
    agent: AgentId,
    message: [u8; 48],
    signature: Signature,
}

/// Signs `count` different ids, cycling through `agents` keys.
fn signed(count: usize, agents: usize) -> Vec<SignedMessage> {
    let seed = |number: usize| *blake3::hash(&number.to_le_bytes()).as_bytes();
    let keys: Vec<_> = (0..agents)
        .map(|agent| SigningKey::from_bytes(&seed(agent)))
        .collect();
    keys.iter()
        .cycle()
        .take(count)
        .enumerate()
        .map(|(number, key)| {
            let message = signing_message(RecordId(seed(number + agents)));
            let signature = Signature(key.sign(&message).to_bytes());
            SignedMessage {
                agent: AgentId(key.verifying_key().to_bytes()),
                message,
                signature,
            }
        })
        .collect()
}

fn batch(all: &[SignedMessage], keys: &mut KeyCache) -> bool {
    let items: Vec<_> = all
        .iter()
        .map(|one| SignatureItem {
            agent: one.agent,
            message: &one.message,
            signature: one.signature,
        })
        .collect();
    verify_batch_with(black_box(&items), keys)
        .iter()
        .all(|good| *good)
}

/// A random generator for ed25519-zebra's coefficients that is as cheap as ours.
struct CheapDraws(blake3::OutputReader);

impl RngCore for CheapDraws {
    fn next_u32(&mut self) -> u32 {
        let mut bytes = [0; 4];
        self.0.fill(&mut bytes);
        u32::from_le_bytes(bytes)
    }

    fn next_u64(&mut self) -> u64 {
        let mut bytes = [0; 8];
        self.0.fill(&mut bytes);
        u64::from_le_bytes(bytes)
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        self.0.fill(bytes);
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), rand_core_06::Error> {
        self.0.fill(bytes);
        Ok(())
    }
}

impl CryptoRng for CheapDraws {}

fn zebra(all: &[SignedMessage]) -> bool {
    let mut verifier = ed25519_zebra::batch::Verifier::new();
    for SignedMessage {
        agent,
        message,
        signature,
    } in all
    {
        let signature = ed25519_zebra::Signature::from_bytes(&signature.0);
        verifier.queue((
            ed25519_zebra::VerificationKeyBytes::from(agent.0),
            signature,
            message,
        ));
    }
    verifier
        .verify(CheapDraws(blake3::Hasher::new().finalize_xof()))
        .is_ok()
}

fn one_by_one(c: &mut Criterion) {
    let all = signed(64, 64);
    let mut next = all.iter().cycle();
    let mut group = c.benchmark_group("one by one");
    group.throughput(Throughput::Elements(1));
    group.bench_function("model", |b| {
        b.iter_batched(
            || next.next(),
            |one| {
                one.is_some_and(|one| verify(&one.agent, &one.message, black_box(&one.signature)))
            },
            BatchSize::SmallInput,
        );
    });
    group.finish();
}

fn batches(c: &mut Criterion) {
    for (name, agents_max) in [("few keys", 8), ("many keys", usize::MAX)] {
        let mut group = c.benchmark_group(name);
        for size in [8, 64, 256, 1024] {
            let all = signed(size, size.min(agents_max));
            group.throughput(Throughput::Elements(size as u64));
            group.bench_function(BenchmarkId::new("model", size), |b| {
                b.iter(|| assert!(batch(&all, &mut KeyCache::default())));
            });
            group.bench_function(BenchmarkId::new("model, keys known", size), |b| {
                let mut keys = KeyCache::new(size);
                b.iter(|| assert!(batch(&all, &mut keys)));
            });
            group.bench_function(BenchmarkId::new("zebra", size), |b| {
                b.iter(|| assert!(zebra(black_box(&all))))
            });
        }
        group.finish();
    }
}

/// Measures the cost that an attacker can cause by forging one or all signatures of a batch.
fn forged(c: &mut Criterion) {
    let mut group = c.benchmark_group("forged");
    for count in [1, 256] {
        let mut all = signed(256, 8);
        all.iter_mut()
            .take(count)
            .for_each(|one| one.message[40] ^= 1);
        group.throughput(Throughput::Elements(256));
        group.bench_function(BenchmarkId::new("of 256", count), |b| {
            b.iter(|| assert!(!batch(&all, &mut KeyCache::default())));
        });
    }
    group.finish();
}

fn settings() -> Criterion {
    Criterion::default()
        .sample_size(20)
        .measurement_time(std::time::Duration::from_secs(1))
        .warm_up_time(std::time::Duration::from_millis(300))
}

criterion_group! { name = verification; config = settings(); targets = one_by_one, batches, forged }
criterion_main!(verification);
