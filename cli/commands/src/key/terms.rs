//! The rights and limits of a key as flags, for `stemedb key add` and `stemedb key set`.

use api_types::access::{KeyLimits, KeyScope, LimitKind, SubjectScope};
use model::{AgentId, SubjectPrefix};
use node::settings::SettingKind;
use terminal::console::warn;
use terminal::failure::CommandFailure;
use terminal::time_flags;

/// The kinds of rights, as flags and scopes name them.
const RIGHTS: [&str; 10] = [
    "read", "write", "sign", "enrol", "feed", "export", "audit", "metrics", "operate", "root",
];

/// Flags for an access key's rights and limits.
#[derive(Clone, Debug, clap::Args)]
pub struct KeyTerms {
    /// May read this subject and all below it, like geo://; `*` for all
    #[arg(long, value_name = "PREFIX", value_parser = prefix)]
    pub read: Vec<SubjectPrefix>,
    /// May write this subject and all below it; `*` for all
    #[arg(long, value_name = "PREFIX", value_parser = prefix)]
    pub write: Vec<SubjectPrefix>,
    /// May send only records signed by the source with this id; repeatable
    #[arg(long, value_name = "AGENT", value_parser = agent)]
    pub sign: Vec<AgentId>,
    /// May enrol this many sources; each belongs to the access key from its first record on
    #[arg(long, value_name = "NUMBER")]
    pub enrol: Option<u32>,
    /// May follow the feed, within its read prefixes
    #[arg(long)]
    pub feed: bool,
    /// May export, within its read prefixes
    #[arg(long)]
    pub export: bool,
    /// May read the audit log, within its read prefixes
    #[arg(long)]
    pub audit: bool,
    /// May read metrics
    #[arg(long)]
    pub metrics: bool,
    /// May use the admin listener, except to create keys
    #[arg(long)]
    pub operate: bool,
    /// May do everything, including creating keys
    #[arg(long)]
    pub root: bool,
    /// Maximum requests per second, over all nodes
    #[arg(long, value_name = "NUMBER")]
    pub rate: Option<u64>,
    /// Maximum bytes per second in and out, over all nodes; at least 65536
    #[arg(long, value_name = "NUMBER")]
    pub bytes: Option<u64>,
    /// Maximum time per second spent on its requests, like 200ms
    #[arg(long, value_name = "DURATION", value_parser = time_flags::milliseconds)]
    pub time: Option<u64>,
    /// Maximum concurrent requests per node, including feeds
    #[arg(long, value_name = "NUMBER")]
    pub parallel: Option<u64>,
    /// Maximum total size of the records it stores, like 10GiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub storage: Option<u64>,
    /// Maximum records per second for each of its sources
    #[arg(long, value_name = "NUMBER")]
    pub agent_rate: Option<u64>,
    /// Maximum bytes per second for each of its sources, like 1MiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub agent_bytes: Option<u64>,
}

impl KeyTerms {
    pub(crate) fn scopes(&self) -> Vec<KeyScope> {
        let rights = [
            (self.feed, KeyScope::Feed),
            (self.export, KeyScope::Export),
            (self.audit, KeyScope::Audit),
            (self.metrics, KeyScope::Metrics),
            (self.operate, KeyScope::Operate),
            (self.root, KeyScope::Root),
        ];
        let reads = self.read.iter().cloned().map(KeyScope::Read);
        let writes = self.write.iter().cloned().map(KeyScope::Write);
        let rights = rights.into_iter().filter(|(is_given, _)| *is_given);
        let signs = self.sign.iter().copied().map(KeyScope::Sign);
        reads
            .chain(writes)
            .chain(signs)
            .chain(self.enrol.map(KeyScope::Enrol))
            .chain(rights.map(|(_, right)| right))
            .collect()
    }

    pub(crate) fn limits(&self) -> KeyLimits {
        KeyLimits {
            requests: self.rate,
            bytes: self.bytes,
            time_ms: self.time,
            parallel: self.parallel,
            storage_bytes: self.storage,
            agent_records: self.agent_rate,
            agent_bytes: self.agent_bytes,
        }
    }

    /// The scopes of a key after an update. Each given kind of right replaces that kind, and kinds
    /// in `without` are removed. Scopes unknown to this release are kept.
    pub(crate) fn scopes_over(&self, earlier: &[String], without: &[String]) -> Vec<String> {
        let given: Vec<_> = self.scopes().iter().map(ToString::to_string).collect();
        let replaced = given.iter().chain(without);
        let replaced: Vec<_> = replaced.map(|scope| kind_of(scope)).collect();
        let kept = earlier
            .iter()
            .filter(|scope| !replaced.contains(&kind_of(scope)));
        kept.chain(&given).cloned().collect()
    }

    /// The limits of a key after an update.
    pub(crate) fn limits_over(&self, mut limits: KeyLimits, without: &[String]) -> KeyLimits {
        for kind in LimitKind::ALL {
            let kept = kind
                .of(limits)
                .filter(|_| !without.iter().any(|word| word == kind.word));
            *(kind.slot)(&mut limits) = kind.of(self.limits()).or(kept);
        }
        limits
    }
}

/// The names of all rights and limits.
pub(crate) fn words() -> Vec<&'static str> {
    let limits = LimitKind::ALL.map(|kind| kind.word);
    RIGHTS.into_iter().chain(limits).collect()
}

/// Rejects empty or inconsistent scopes, and warns about scopes that allow less than they appear
/// to.
pub(crate) fn check(scopes: &[String]) -> Result<(), CommandFailure> {
    let has = |kinds: [&str; 2]| scopes.iter().any(|scope| kinds.contains(&kind_of(scope)));
    if scopes.is_empty() {
        let what = "this key allows nothing: add --read, --write or another of the rights in \
                    --help";
        return Err(CommandFailure::Usage(what.to_owned()));
    }
    if has(["sign", "enrol"]) && !has(["write", "root"]) {
        let what = "--sign and --enrol only limit whose records the key may send: add --write to \
                    allow subjects";
        return Err(CommandFailure::Usage(what.to_owned()));
    }
    warnings(scopes).iter().for_each(|warning| warn(warning));
    Ok(())
}

fn kind_of(scope: &str) -> &str {
    scope.split_once(' ').map_or(scope, |(kind, _)| kind)
}

/// Warnings for prefixes that are probably mistakes: a bare scheme, or write access without read
/// access.
fn warnings(scopes: &[String]) -> Vec<String> {
    let [read, write] = ["read ", "write "].map(|kind| {
        let prefixes = scopes.iter().filter_map(|scope| scope.strip_prefix(kind));
        prefixes
            .filter_map(SubjectPrefix::parse)
            .collect::<Vec<_>>()
    });
    let is_root = scopes.iter().any(|scope| scope == "root");
    let is_bare = |prefix: &String| prefix != "*" && !prefix.contains('/');
    let bare = read
        .iter()
        .chain(&write)
        .map(ToString::to_string)
        .filter(is_bare);
    let bare = bare.map(|bare| format!("`{bare}` covers `{bare}/…`, and not `{bare}://…`"));
    let readable = SubjectScope::of(&read);
    let is_unread =
        |prefix: &&SubjectPrefix| !is_root && !readable.includes(&SubjectScope::of([*prefix]));
    let unread = write.iter().filter(is_unread).map(|prefix| {
        format!(
            "the key writes on `{prefix}` and cannot read there: `import` and `retract` will not \
             find earlier claims. Add `--read {}`",
            terminal::text::shell_word(&prefix.to_string())
        )
    });
    bare.chain(unread).collect()
}

fn prefix(text: &str) -> Result<SubjectPrefix, String> {
    SubjectPrefix::parse(&host::text_input::composed(text))
        .ok_or_else(|| "a subject without control characters, or `*` for every subject".to_owned())
}

fn agent(text: &str) -> Result<AgentId, String> {
    AgentId::from_hex(text).ok_or_else(|| "the id of a source: 64 lower-case hex digits".to_owned())
}

fn size(text: &str) -> Result<u64, String> {
    let most = 1 << 60;
    SettingKind::Bytes { min: 1, max: most }.number(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn terms(flags: &str) -> KeyTerms {
        let command = <KeyTerms as clap::Args>::augment_args(clap::Command::new("key"));
        let given = command.get_matches_from(["key"].into_iter().chain(flags.split(' ')));
        <KeyTerms as clap::FromArgMatches>::from_arg_matches(&given).unwrap()
    }

    #[test]
    fn prefixes_that_allow_less_than_they_seem_to_get_a_warning() {
        let warnings = |flags| warnings(&terms(flags).scopes_over(&[], &[])).join("\n");
        assert_eq!(warnings("--read hr:// --write hr://a"), "");
        assert_eq!(warnings("--read * --write *"), "");
        assert!(warnings("--read geo").contains("and not `geo://…`"));
        assert!(warnings("--read geo:// --write hr://a").contains("`--read hr://a`"));
    }

    #[test]
    fn an_update_replaces_what_it_names_and_keeps_the_rest() {
        let earlier = terms("--read a --read b --write a --feed --rate 5 --time 7 --storage 9");
        let mut scopes = earlier.scopes_over(&[], &[]);
        scopes.push("teleport *".to_owned());
        let update = terms("--read c --export --rate 6");
        let without = ["feed", "time"].map(str::to_owned);
        assert_eq!(
            update.scopes_over(&scopes, &without),
            ["write a", "teleport *", "read c", "export"]
        );
        assert_eq!(
            update.limits_over(earlier.limits(), &without),
            terms("--rate 6 --storage 9").limits()
        );
    }
}
