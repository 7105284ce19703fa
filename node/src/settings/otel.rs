//! The standard `OTEL_` variables, as far as they decide whether and where traces go.
//!
//! A platform sets them for all its programs, so an unsupported value only causes a warning and
//! never stops a node.

use super::Settings;
use host::outside::OutsideVariables;
use opentelemetry_sdk::trace::Sampler;
use std::time::Duration;
use url::Url;

/// The variable of `tracing.otlp_endpoint`: the base for all signals.
pub(super) const ENDPOINT: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
/// How long the collector may take for one batch of spans, by default.
const EXPORT_DEADLINE: Duration = Duration::from_secs(10);

/// The trace export configuration: endpoint, sampling and timeout.
#[derive(Debug)]
pub(crate) struct TracePlan {
    pub(crate) url: Url,
    pub(crate) sampler: Sampler,
    pub(crate) deadline: Duration,
    /// The variable that may name a CA bundle for the collector's certificate.
    pub(crate) authorities_variable: String,
}

impl TracePlan {
    /// Builds the plan, or returns `None` if tracing is off. Adds a warning for each ignored value.
    pub(crate) fn of(
        settings: &Settings,
        variables: &OutsideVariables,
        warnings: &mut Vec<String>,
    ) -> Option<Self> {
        if is_off(variables) {
            return None;
        }
        let url = or_warn(traces_url(settings, variables), warnings)?;
        let share = Sampler::TraceIdRatioBased(settings.tracing_sample_percent as f64 / 100.0);
        Some(Self {
            url,
            sampler: or_warn(sampler(variables), warnings)
                .unwrap_or_else(|| Sampler::ParentBased(Box::new(share))),
            deadline: or_warn(deadline(variables), warnings).unwrap_or(EXPORT_DEADLINE),
            authorities_variable: name_of("CERTIFICATE", variables),
        })
    }
}

/// The address in the variable `name`, or why a node cannot send there.
pub(super) fn endpoint(name: &str, variables: &OutsideVariables) -> Result<Option<Url>, String> {
    let Some(text) = variables.get(name) else {
        return Ok(None);
    };
    let protocol = name_of("PROTOCOL", variables);
    let url = Url::parse(text).ok();
    let why = match url.filter(|url| matches!(url.scheme(), "http" | "https")) {
        _ if word(&protocol, variables) == "grpc" => format!("{protocol} is grpc"),
        None => "it is not an http:// or https:// URL".to_owned(),
        url => return Ok(url),
    };
    Err(format!(
        "{name} is ignored, since {why}: for traces, set tracing.otlp_endpoint to a collector's \
         HTTP port, usually 4318"
    ))
}

fn is_off(variables: &OutsideVariables) -> bool {
    let exporters = word("OTEL_TRACES_EXPORTER", variables);
    let has_otlp = exporters.is_empty() || exporters.split(',').any(|it| it.trim() == "otlp");
    word("OTEL_SDK_DISABLED", variables) == "true" || !has_otlp
}

fn traces_url(settings: &Settings, variables: &OutsideVariables) -> Result<Option<Url>, String> {
    let inherited = endpoint(ENDPOINT, variables).ok().flatten();
    let name = name_of("ENDPOINT", variables);
    match &settings.tracing_otlp_endpoint {
        // The traces variable overrides the general one, but not a flag or the settings file.
        Some(base) if name == ENDPOINT || Some(base) != inherited.as_ref() => {
            let mut url = base.clone();
            url.set_path(&format!("{}/v1/traces", base.path().trim_end_matches('/')));
            Ok(Some(url))
        }
        Some(_) | None => endpoint(&name, variables),
    }
}

fn sampler(variables: &OutsideVariables) -> Result<Option<Sampler>, String> {
    let name = word("OTEL_TRACES_SAMPLER", variables);
    let below_parent = name.strip_prefix("parentbased_");
    let root = match below_parent.unwrap_or(&name) {
        "" => return Ok(None),
        "always_on" => Sampler::AlwaysOn,
        "always_off" => Sampler::AlwaysOff,
        "traceidratio" => {
            let text = variables.get("OTEL_TRACES_SAMPLER_ARG").unwrap_or("1");
            let share = text.parse().ok().filter(|it| (0.0..=1.0).contains(it));
            let why = "OTEL_TRACES_SAMPLER is ignored, since its _ARG is not a number from 0 to 1";
            Sampler::TraceIdRatioBased(share.ok_or(why)?)
        }
        _ => {
            return Err(format!(
                "OTEL_TRACES_SAMPLER is ignored, since {name} is not supported"
            ));
        }
    };
    Ok(Some(match below_parent {
        Some(_) => Sampler::ParentBased(Box::new(root)),
        None => root,
    }))
}

fn deadline(variables: &OutsideVariables) -> Result<Option<Duration>, String> {
    let name = name_of("TIMEOUT", variables);
    match variables.get(&name).map(str::parse::<u32>) {
        None => Ok(None),
        Some(Ok(ms @ 1..)) => Ok(Some(Duration::from_millis(ms.into()))),
        Some(_) => Err(format!(
            "{name} is ignored, since it is not a positive number of ms"
        )),
    }
}

/// Returns the variable for an exporter option: the traces-specific one if set, else the general
/// one.
fn name_of(option: &str, variables: &OutsideVariables) -> String {
    let for_traces = format!("OTEL_EXPORTER_OTLP_TRACES_{option}");
    match variables.get(&for_traces) {
        Some(_) => for_traces,
        None => format!("OTEL_EXPORTER_OTLP_{option}"),
    }
}

fn word(name: &str, variables: &OutsideVariables) -> String {
    variables.get(name).unwrap_or_default().to_lowercase()
}

fn or_warn<T>(read: Result<Option<T>, String>, warnings: &mut Vec<String>) -> Option<T> {
    read.map_err(|warning| warnings.push(warning)).ok()?
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::SettingSources;

    /// The plan and its count of warnings. Names lack `OTEL_`, and `~` is `EXPORTER_OTLP_`.
    fn plan(file: &str, given: &str) -> String {
        let given = given.replace('~', "EXPORTER_OTLP_");
        let pairs = given.split(' ').filter_map(|pair| pair.split_once('='));
        let pairs = pairs.map(|(name, value)| (format!("OTEL_{name}"), value.to_owned()));
        let sources = SettingSources {
            file: Some(("stemedb.toml".into(), file.to_owned())),
            variables: pairs.collect(),
            flags: Vec::new(),
        };
        let settings = sources.load().unwrap().settings;
        let mut warnings = Vec::new();
        let variables = OutsideVariables::of(sources.variables);
        let plan = TracePlan::of(&settings, &variables, &mut warnings);
        let plan = plan.map(|it| format!("{} {:?} {:?}", it.url, it.sampler, it.deadline));
        let plan = plan.unwrap_or_else(|| "off".to_owned());
        format!("{plan} with {} warnings", warnings.len())
    }

    #[test]
    fn the_standard_variables_are_followed_or_warned_of() {
        for (given, expected) in [
            (
                "",
                "http://c/v1/traces ParentBased(TraceIdRatioBased(0.01)) 10s with 0",
            ),
            ("~ENDPOINT=https://c/a/?b\n", "https://c/a/v1/traces?b "),
            ("~TRACES_ENDPOINT=http://t/x", "http://t/x "),
            (
                "~ENDPOINT=c:4317 ~TRACES_ENDPOINT=http://t/x",
                "http://t/x ",
            ),
            ("~ENDPOINT=c:4317", "off with 1"),
            ("~PROTOCOL=grpc", "off with 1"),
            ("~PROTOCOL=grpc ~TRACES_PROTOCOL=http/protobuf", "http://c/"),
            ("SDK_DISABLED=TRUE", "off with 0"),
            (
                "SDK_DISABLED=false TRACES_EXPORTER=console,otlp",
                "http://c/",
            ),
            ("TRACES_EXPORTER=none", "off with 0"),
            ("TRACES_SAMPLER=always_off", " AlwaysOff "),
            (
                "TRACES_SAMPLER=parentbased_always_on",
                "ParentBased(AlwaysOn)",
            ),
            (
                "TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=0.5",
                " TraceIdRatioBased(0.5)",
            ),
            (
                "TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=NaN",
                "(0.01)) 10s with 1",
            ),
            ("TRACES_SAMPLER=xray ~TIMEOUT=5s", "(0.01)) 10s with 2"),
            ("~TIMEOUT=1 ~TRACES_TIMEOUT=2000", " 2s with 0"),
        ] {
            let plan = plan("", &format!("~ENDPOINT=http://c {given}"));
            assert!(plan.contains(expected), "{given}: {plan}");
        }
    }

    #[test]
    fn an_endpoint_for_grpc_leaves_that_of_the_file() {
        let file = "tracing.otlp_endpoint = 'http://own'";
        let plan = plan(file, "~ENDPOINT=http://c:4317 ~PROTOCOL=grpc");
        assert!(plan.starts_with("http://own/v1/traces "), "{plan}");
    }
}
