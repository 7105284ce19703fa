//! Measures an ordinary client's latency with and without a noisy neighbour: a client that causes
//! as much load as its key's limits allow.
//!
//! See `cargo bench -p stemedb --bench neighbours -- --help`. Quiet and noisy periods alternate, so
//! that other load on the machine affects both.

#![allow(clippy::unwrap_used, reason = "a benchmark that cannot go on stops")]
#![allow(
    unreachable_pub,
    reason = "modules that several targets include are public in all of them"
)]

mod load;
#[path = "neighbours/noise.rs"]
mod noise;
#[path = "../tests/support/mod.rs"]
mod support;

use clap::Parser;
use load::claims::{self, LoadQuestion, SignedClaim};
use load::import;
use load::open_loop::SteadyRequests;
use load::process;
use load::report::{BenchReport, FigureTarget, median};
use load::{BenchForm, now, sleep_until};
use noise::{NOISES, NoisyClient};
use rustix::process::setpriority_process;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use stemedb_client::NodeClient;

/// Number of claims preloaded before measuring.
const STORED: u64 = 20_000;
/// Target ratio of the ordinary client's p99 latency with noise to its p99 without.
const LONGER_MAX: f64 = 1.2;
/// Time for which the noise runs before measuring starts.
const BEFORE: Duration = Duration::from_millis(500);
const PERCENTILE: usize = 99;
/// The nice value of the lowest thread priority.
const NICEST: i32 = 19;
/// Target overhead of checking an access key, as a percentage of a request's CPU time.
const KEY_COST_MAX: f64 = 2.0;
/// Requests per second while the overhead of access keys is measured.
const KEY_RATE: u32 = 2_000;
const KEY_SPAN: Duration = Duration::from_secs(4);
const KEY_ROUNDS: usize = 7;

/// Measures how much a noisy client slows down an ordinary one
#[derive(Debug, Parser)]
struct NeighbourArguments {
    /// Requests per second of the ordinary client
    #[arg(long, default_value_t = 200)]
    rate: u32,
    /// Length of each measured period, in seconds
    #[arg(long, default_value_t = 5)]
    seconds: u32,
    /// Number of quiet and of noisy periods for each kind of noise
    #[arg(long, default_value_t = 3)]
    rounds: u32,
    /// Run only the kinds of noise whose name contains this text
    #[arg(long)]
    only: Option<String>,
    #[command(flatten)]
    form: BenchForm,
}

/// The well-behaved client whose latency is measured. It alternates queries and new claims.
struct OrdinaryClient {
    url: String,
    token: String,
    questions: Vec<LoadQuestion>,
    claims: std::vec::IntoIter<SignedClaim>,
    rate: u32,
    span: Duration,
}

impl OrdinaryClient {
    /// Sends requests for one period, and returns their p99 latency in milliseconds. Panics if a
    /// request fails.
    fn measure(&mut self) -> f64 {
        let wanted = usize::try_from(self.rate).unwrap() * 2;
        let wanted = wanted * usize::try_from(self.span.as_secs() + 1).unwrap();
        let claims: Vec<_> = self.claims.by_ref().take(wanted / 2).collect();
        let requests = SteadyRequests::of(&self.questions, &claims).with_key(&self.token);
        let urls = [self.url.clone()];
        let (sent, ()) = requests.send_during(&urls, self.rate, || sleep_until(now() + self.span));
        let failed = sent.iter().find_map(|request| request.failure.as_ref());
        assert!(failed.is_none(), "{failed:?}");
        let mut waited: Vec<_> = sent.iter().map(|request| request.latency_us).collect();
        waited.sort_unstable();
        let slow = waited.get(waited.len() * PERCENTILE / 100).unwrap();
        *slow as f64 / 1e3
    }
}

/// Creates an access key through the admin API, and returns its bearer token.
fn make_key(admin: &NodeClient, name: &str, more: &Value) -> String {
    let mut body = json!({"name": name, "scopes": ["read *", "write *", "feed", "export"]});
    let fields = body.as_object_mut().unwrap();
    fields.extend(more.as_object().unwrap().clone());
    let body = body.to_string();
    let made = admin.post("/v1/admin/keys", &[], "application/json", body.as_bytes());
    let made = made.unwrap().taken().unwrap();
    made.get("token").unwrap().as_str().unwrap().to_owned()
}

/// Reports the extra CPU time per request with a rate-limited key, compared with a node that
/// requires no key.
fn judge_key(report: &mut BenchReport) {
    let folder = tempfile::tempdir().unwrap();
    let nodes = ["open", "closed"].map(|name| {
        let data_dir = folder.path().join(name);
        let node = load::start_node(&data_dir, "fjall");
        import::send(&claims::made(0..STORED), &node.url);
        (node, data_dir)
    });
    let [(open, _), (closed, data_dir)] = &nodes;
    let admin = NodeClient::new(&closed.admin_url).unwrap();
    let admin = admin.with_key(commands::machine_key(data_dir));
    make_key(&admin, "operators", &json!({"scopes": ["root"]}));
    let limits = json!({"limits": {"requests": 1_000_000, "bytes": 1_u64 << 40}});
    let token = make_key(&admin, "counted", &limits);
    let questions: Vec<_> = (0..STORED).map(claims::made_question).collect();
    let mut costs = Vec::new();
    let mut first = STORED;
    for _ in 0..KEY_ROUNDS {
        let last = first + u64::from(KEY_RATE) * (KEY_SPAN.as_secs() + 1);
        let claims = claims::made(first..last);
        first = last;
        let [without, with] = [(open, None), (closed, Some(&token))].map(|(node, token)| {
            let requests = SteadyRequests::of(&questions, &claims);
            let requests = match token {
                Some(token) => requests.with_key(token),
                None => requests,
            };
            let before = process::core_time(Some(node.pid()));
            let urls = [node.url.clone()];
            requests.send_during(&urls, KEY_RATE, || sleep_until(now() + KEY_SPAN));
            (process::core_time(Some(node.pid())) - before).as_secs_f64()
        });
        costs.push((with / without - 1.0) * 100.0);
    }
    let section = "access keys";
    let name = "extra CPU time per request";
    let target = FigureTarget::AtMost(KEY_COST_MAX);
    report.judge(section, name, &costs, "%", target);
}

fn main() {
    let NeighbourArguments {
        rate,
        seconds,
        rounds,
        only,
        form,
    } = NeighbourArguments::parse();
    let folder = tempfile::tempdir().unwrap();
    let data_dir = folder.path().join("data");
    let node = load::start_node(&data_dir, "fjall");
    let chosen = NOISES.iter().filter(|noise| {
        let is_meant = |only: &String| noise.name.contains(only.as_str());
        only.as_ref().is_none_or(is_meant)
    });
    let chosen: Vec<_> = chosen.collect();
    let spans = 1 + u64::from(rounds) * 2 * u64::try_from(chosen.len()).unwrap();
    let made = STORED + spans * u64::from(rate) * u64::from(seconds + 1);
    let mut claims = claims::made(0..made);
    let new = claims.split_off(usize::try_from(STORED).unwrap());
    import::send(&claims, &node.url);
    noise::prepare(&node.url);

    let admin = NodeClient::new(&node.admin_url).unwrap();
    let admin = admin.with_key(commands::machine_key(&data_dir));
    make_key(&admin, "operators", &json!({"scopes": ["root"]}));
    let limits = json!({"requests": 200, "bytes": 8 << 20, "time_ms": 200, "parallel": 256});
    let token = make_key(&admin, "noisy", &json!({"limits": limits}));
    let noisy = NoisyClient::new(&node.url, &token, u64::from(rounds * (seconds + 1)));
    let mut ordinary = OrdinaryClient {
        url: node.url.clone(),
        token: make_key(&admin, "ordinary", &json!({})),
        questions: (0..STORED).map(claims::made_question).collect(),
        claims: new.into_iter(),
        rate,
        span: Duration::from_secs(seconds.into()),
    };
    let mut report = BenchReport::default();
    if only
        .as_deref()
        .is_none_or(|only| "access keys".contains(only))
    {
        judge_key(&mut report);
    }
    report.note(format!(
        "one node; an ordinary client with {rate} requests a second, half of them writes; a noisy \
         client whose key has the limits {limits}"
    ));
    ordinary.measure(); // warm-up
    for noise in chosen {
        let mut quiet = Vec::new();
        let mut loud = Vec::new();
        for _ in 0..rounds {
            quiet.push(ordinary.measure());
            let is_over = AtomicBool::new(false);
            let waited = std::thread::scope(|scope| {
                scope.spawn(|| {
                    // The noisy client represents another machine, so give it only spare CPU time.
                    setpriority_process(None, NICEST).unwrap();
                    (noise.make)(&noisy, &is_over);
                });
                sleep_until(now() + BEFORE);
                let waited = ordinary.measure();
                is_over.store(true, Ordering::SeqCst);
                waited
            });
            loud.push(waited);
        }
        report.add(
            noise.name,
            "ordinary client's p99 without noise",
            &quiet,
            "ms",
        );
        report.add(noise.name, "ordinary client's p99 with noise", &loud, "ms");
        let longer = median(&loud) / median(&quiet);
        let target = FigureTarget::AtMost(LONGER_MAX);
        report.judge(noise.name, "slowdown", &[longer], "times", target);
        let memory = load::mib(process::memory(Some(node.pid())).now);
        report.add(noise.name, "node's memory afterwards", &[memory], "MiB");
    }
    let most = load::mib(process::memory(Some(node.pid())).most);
    report.add("all", "node's peak memory", &[most], "MiB");
    report.print(form.json);
}
