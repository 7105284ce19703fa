//! `stemedb cluster bench`: how much a cluster takes, and how long its answers take then.
//!
//! An open loop with everything signed beforehand, against any cluster. It judges nothing: figures
//! of a machine that does other work besides say little, so run both sides of a comparison in turn.
//!
//! The benchmarks in `cli/benches` use its open loop, [`BenchClient`], and its claim generator.

mod corpus;
mod counts;
mod load;
mod mix;
mod plot;
mod ramp;
mod report;
mod subscribers;

pub use corpus::{hex_noise, in_parallel, text_claim};
pub use load::{BenchClient, LoadResult, PreparedRequest, RequestBodyKind};
pub use subscribers::BenchSubscribers;

use axum::body::Bytes;
use corpus::{ClaimShape, PREDICATE, SignedClaim};
use counts::RequestCounts;
use host::clock::SystemClock;
use host::stop::StopRequest;
use hyper::Uri;
use mix::{RequestKind, RequestMix};
use ramp::RateRamp;
use report::{BenchReport, RateReport};
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use stemedb_client::NodeClient;
use subscribers::WrittenRecords;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::grouped;
use terminal::time_flags;
use url::Url;

/// How long an answer may take before it counts as failed.
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// How many claims are sent at once before anything is measured.
const PART: u64 = 1_000;
/// The most bytes of claims that are held for one run.
const CORPUS_BYTES_MAX: u64 = 4 << 30;
/// What a claim takes besides its value, in bytes.
const CLAIM_BYTES: u64 = 800;
/// A run of a ramp is broken off once its latency is so many times what it may be.
const HOPELESS: u64 = 4;
/// Questions are asked in steps of a prime, so that neighbours are far apart.
const STEP: u64 = 1_000_003;

/// The load to send, its target and its duration.
#[derive(Clone, Debug, clap::Args)]
pub struct BenchCommand {
    /// The requests to send, by weight: write, batch, or the name of a lens. Add :1 or :all to
    /// write or batch for another acknowledgement
    #[arg(
        long,
        value_name = "KIND=WEIGHT,...",
        default_value = "write=1,authority=1"
    )]
    mix: RequestMix,
    /// Requests per second, or the starting rate of --ramp
    #[arg(
        long,
        value_name = "REQUESTS",
        default_value_t = 500,
        value_parser = clap::value_parser!(u32).range(1..)
    )]
    rate: u32,
    /// How long to run; a bare number is seconds
    #[arg(
        long,
        value_name = "DURATION",
        default_value_t = 10,
        value_parser = time_flags::seconds(1..=86_400)
    )]
    seconds: u32,
    /// Finds the highest rate at which the 99th percentile of latency stays within this, like 50ms
    #[arg(long, value_name = "DURATION", value_parser = latency_ms)]
    ramp: Option<u32>,
    /// The nodes to spread requests over [default: --url]
    #[arg(long, value_name = "URL,...", value_delimiter = ',')]
    nodes: Vec<String>,
    /// The maximum number of concurrent requests
    #[arg(
        long,
        value_name = "NUMBER",
        default_value_t = 64,
        value_parser = clap::value_parser!(u16).range(1..)
    )]
    connections: u16,
    /// How many subscribers follow the feed meanwhile
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    subscribers: u16,
    /// How many claims to write beforehand, if the mix has queries
    #[arg(
        long,
        value_name = "NUMBER",
        default_value_t = 10_000,
        value_parser = clap::value_parser!(u64).range(1..)
    )]
    records: u64,
    /// How many claims contradict each other on each question
    #[arg(
        long,
        value_name = "NUMBER",
        default_value_t = 4,
        value_parser = clap::value_parser!(u32).range(1..=10_000)
    )]
    rivals: u32,
    /// The size of a claim's value
    #[arg(
        long,
        value_name = "BYTES",
        default_value_t = 250,
        value_parser = clap::value_parser!(u32).range(1..=60_000)
    )]
    value_bytes: u32,
    /// How many claims a batch has
    #[arg(
        long,
        value_name = "CLAIMS",
        default_value_t = 100,
        value_parser = clap::value_parser!(u32).range(1..=1_000)
    )]
    batch: u32,
    /// Draws latency by percentile to an SVG
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
    /// Generates the same claims as another run with this seed, which the same database already has
    /// [default: new claims]
    #[arg(long, value_name = "NUMBER")]
    seed: Option<u64>,
}

/// What is the same in all runs of a command.
struct BenchRuns<'a> {
    bench: &'a BenchCommand,
    shape: ClaimShape,
    turns: Vec<usize>,
    client: BenchClient<'a>,
    /// The number of the next claim.
    next: u64,
}

fn latency_ms(text: &str) -> Result<u32, String> {
    let ms = u32::try_from(time_flags::milliseconds(text)?).ok();
    ms.filter(|ms| *ms > 0)
        .ok_or_else(|| "expected a latency such as 50ms".to_owned())
}

impl BenchCommand {
    /// Measures, and prints what was found.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if no request was answered, [`CommandFailure::Usage`] if the
    /// claims to send do not fit into memory.
    pub fn run(
        &self,
        client: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let urls = if self.nodes.is_empty() {
            vec![client.address().to_owned()]
        } else {
            self.nodes.clone()
        };
        for url in &urls {
            NodeClient::new(url)?.get("/v1/health", &[])?.taken()?;
        }
        let nodes = urls
            .iter()
            .map(|url| host(url))
            .collect::<Result<Vec<_>, _>>()?;
        let mut drawn = [0; 8];
        getrandom::fill(&mut drawn).map_err(|error| {
            CommandFailure::of("cannot get random numbers from the system", &error)
        })?;
        // 53 bits are exact in every JSON reader.
        let seed = self.seed.unwrap_or(u64::from_le_bytes(drawn) >> 11);
        let shape = ClaimShape {
            seed,
            rivals: self.rivals,
            value_bytes: self.value_bytes,
        };
        let clock = SystemClock::start();
        let stop = StopRequest::default();
        let connections = usize::from(self.connections);
        let authorization = client.authorization();
        let sender = BenchClient {
            clock: &clock,
            stop: &stop,
            nodes: &nodes,
            authorization: authorization.as_deref(),
            connections,
            queues: 1,
            answer_max: ANSWER_MAX,
        };
        let mut runs = BenchRuns {
            bench: self,
            shape,
            turns: self.mix.turns(),
            client: sender,
            next: 0,
        };
        let (highest_rate, runs) = stop.on_interrupt(|| {
            if self
                .mix
                .kinds()
                .any(|kind| matches!(kind, RequestKind::Query(_)))
            {
                runs.write_first(client, console)?;
            }
            match self.ramp {
                Some(p99_ms_max) => runs.ramp(p99_ms_max, console),
                None => Ok((None, vec![runs.at(self.rate, None, console)?])),
            }
        })?;
        let report = BenchReport {
            nodes,
            connections,
            seed,
            highest_rate,
            runs,
        };
        let last = report.runs.last();
        if let Some(run) = last.filter(|run| !run.is_answered()) {
            return Err(CommandFailure::Failed(format!(
                "no request was answered: {}",
                run.reason().unwrap_or("none was sent")
            )));
        }
        if let (Some(path), Some(run)) = (&self.plot, last) {
            plot::draw(run, path)?;
        }
        if console.is_json {
            console.json(&serde_json::to_value(&report).unwrap_or_default())?;
        } else {
            report.show(console)?;
        }
        Ok(())
    }
}

impl BenchRuns<'_> {
    /// Writes the claims that questions are about.
    fn write_first(
        &mut self,
        client: &NodeClient,
        console: &CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let records = self.bench.records;
        let bar = console.bar(
            usize::try_from(records).unwrap_or(usize::MAX),
            "claims to ask about",
        );
        while self.next < records && !self.client.stop.is_asked() {
            let claims = self
                .shape
                .sign(self.next..(self.next + PART).min(records))?;
            let answer =
                client.post("/v1/records", &[], "application/x-ndjson", &lines(&claims))?;
            if !answer.is_success() {
                return Err(answer.refusal().into());
            }
            self.next += PART.min(records - self.next);
            bar.set_position(self.next);
        }
        bar.finish_and_clear();
        Ok(())
    }

    /// Tries one rate after the other. Returns the highest that held, and all runs, that one last.
    fn ramp(
        &mut self,
        p99_ms_max: u32,
        console: &CommandConsole<'_>,
    ) -> Result<(Option<u32>, Vec<RateReport>), CommandFailure> {
        let mut ramp = RateRamp::from(self.bench.rate);
        let mut all = Vec::new();
        let p99_us_max = u64::from(p99_ms_max) * 1_000;
        while let Some(rate) = ramp.next().filter(|_| !self.client.stop.is_asked()) {
            let run = self.at(rate, Some(p99_us_max), console)?;
            ramp.tried(rate, run.holds(p99_us_max));
            all.push(run);
        }
        let highest = ramp.highest();
        all.sort_by_key(|run| (highest == Some(run.rate), run.rate));
        Ok((highest, all))
    }

    /// One run at one rate. With a bound for the latency it is broken off when that is far away.
    fn at(
        &mut self,
        rate: u32,
        p99_us_max: Option<u64>,
        console: &CommandConsole<'_>,
    ) -> Result<RateReport, CommandFailure> {
        let bar = console.bar(
            usize::try_from(self.bench.seconds).unwrap_or(usize::MAX),
            "signing",
        );
        let (requests, written) = self.prepare(u64::from(rate) * u64::from(self.bench.seconds))?;
        let subscribers = BenchSubscribers::of(self.bench.subscribers.into(), written);
        let mix = &self.bench.mix;
        let counts = Mutex::new(RequestCounts::of(mix.kinds().len()));
        let counts = || counts.lock().unwrap_or_else(PoisonError::into_inner);
        let note =
            |kind, latency, answer: Result<_, _>| counts().note(kind, latency, answer.map(drop));
        let watch = |elapsed: Duration| {
            let mut counts = counts();
            let p99_us = counts.recent.value_at_quantile(0.99);
            counts.recent.reset();
            bar.set_position(elapsed.as_secs());
            let failed = counts.failed();
            bar.set_message(format!(
                "{} requests/s, p99 {}.{} ms, {} failed",
                grouped(rate.into()),
                p99_us / 1_000,
                p99_us % 1_000 / 100,
                grouped(failed)
            ));
            p99_us_max.is_none_or(|most| {
                elapsed < Duration::from_secs(1) || counts.p99_us() <= most * HOPELESS
            })
        };
        let ran = self.client.run(&requests, rate, &subscribers, note, watch);
        bar.finish_and_clear();
        let counts = counts().clone();
        Ok(RateReport::of(rate, mix, &ran?, counts, &subscribers))
    }

    /// The requests of one run, and which of them write which records.
    fn prepare(
        &mut self,
        count: u64,
    ) -> Result<(Vec<PreparedRequest>, WrittenRecords), CommandFailure> {
        let kinds: Vec<_> = self.bench.mix.kinds().collect();
        let claims = |kind: &RequestKind| match kind {
            RequestKind::Write(_) => 1,
            RequestKind::Batch(_) => u64::from(self.bench.batch),
            RequestKind::Query(_) => 0,
        };
        // As many as all turns come to and perhaps some more: the last round may end before its
        // end.
        let round: u64 = self
            .turns
            .iter()
            .filter_map(|kind| kinds.get(*kind))
            .map(claims)
            .sum();
        let needed = count.div_ceil(u64::try_from(self.turns.len()).unwrap_or(1).max(1)) * round;
        let bytes = needed.saturating_mul(CLAIM_BYTES + u64::from(self.bench.value_bytes));
        if bytes.max(count.saturating_mul(CLAIM_BYTES)) > CORPUS_BYTES_MAX {
            return Err(CommandFailure::Usage(format!(
                "{} requests with {} claims are too many to prepare in advance: use a lower \
                 --rate, --seconds or --batch",
                grouped(count),
                grouped(needed)
            )));
        }
        let signed = self.shape.sign(self.next..self.next + needed)?;
        self.next += needed;
        let mut left = signed.as_slice();
        let mut requests = Vec::new();
        let mut written = Vec::new();
        let turns = self
            .turns
            .iter()
            .copied()
            .cycle()
            .take(usize::try_from(count).unwrap_or(usize::MAX));
        for (number, kind) in turns.enumerate() {
            let Some(asked) = kinds.get(kind) else {
                continue;
            };
            let own;
            (own, left) =
                left.split_at(usize::try_from(claims(asked)).unwrap_or(0).min(left.len()));
            written.extend(own.iter().map(|claim| (claim.id, number)));
            let sent = match (asked, own) {
                (RequestKind::Write(_), [claim, ..]) => RequestBodyKind::Claim(claim.line.clone()),
                (RequestKind::Batch(_), _) => RequestBodyKind::Batch(lines(own).into()),
                _ => RequestBodyKind::Question,
            };
            requests.push(PreparedRequest {
                kind,
                path: self.path(asked, u64::try_from(number).unwrap_or(0))?,
                sent,
            });
        }
        Ok((requests, written))
    }

    fn path(&self, kind: &RequestKind, number: u64) -> Result<Uri, CommandFailure> {
        let path = match kind {
            RequestKind::Write(ack) => format!("/v1/assert?ack={}", ack.as_str()),
            RequestKind::Batch(ack) => format!("/v1/records?ack={}", ack.as_str()),
            RequestKind::Query(lens) => {
                let subject = self
                    .shape
                    .subject(number.wrapping_mul(STEP) % self.bench.records);
                format!(
                    "/v1/query?lens={}&subject={subject}&predicate={PREDICATE}",
                    lens.as_str()
                )
            }
        };
        path.parse()
            .map_err(|error| CommandFailure::Failed(format!("{path} is not a valid path: {error}")))
    }
}

/// Claims as they are sent together: a line each.
fn lines(claims: &[SignedClaim]) -> Vec<u8> {
    claims
        .iter()
        .flat_map(|claim| [claim.line.clone(), Bytes::from_static(b"\n")])
        .collect::<Vec<_>>()
        .concat()
}

/// The `host:port` of a node.
fn host(url: &str) -> Result<String, CommandFailure> {
    let parsed = Url::parse(url).ok();
    let host = parsed.and_then(|url| {
        Some(format!(
            "{}:{}",
            url.host_str()?,
            url.port_or_known_default()?
        ))
    });
    host.ok_or_else(|| {
        CommandFailure::Usage(format!(
            "{url:?} is not a node's URL, like http://127.0.0.1:18180"
        ))
    })
}
