//! Heuristics that flag suspicious claims for a curator to review.
//!
//! Every rule errs on the side of letting a claim pass: an honest claim that is set aside has to
//! wait for a person.

use super::copies::{KnownTexts, TextSketch};
use api_types::answer::{Answer, Claim, ClaimObject, QueryAnswer};
use model::{RecordId, Stamp};
use serde::Deserialize as _;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use unicode_segmentation::UnicodeSegmentation as _;

/// Maximum number of subjects to which one agent may give the same long text.
const OWN_COPIES_MAX: usize = 10;
/// Minimum number of words for a text to count as repetitive, which it does if each word occurs
/// four times on average.
const REPEATED_WORDS_MIN: usize = 12;
/// Minimum number of letters for a text to count as noise, which it does if one letter makes up
/// more than half.
const NOISE_LETTERS_MIN: usize = 12;
/// Minimum confidence at which a claim without a source counts as overconfident.
const BOLD_CONFIDENCE: f64 = 0.95;
/// The initial trust of every agent.
const TRUST_AT_START: f64 = 0.5;
/// Minimum number of other authors who must disagree with an overconfident claim.
const OTHERS_MIN: usize = 2;

/// Placeholders that programs emit for a missing value.
const NO_VALUES: [&str; 12] = [
    "undefined",
    "null",
    "nan",
    "todo",
    "tbd",
    "[object object]",
    "#n/a",
    "#ref!",
    "#value!",
    "#name?",
    "#div/0!",
    "lorem ipsum",
];
/// Opening words of a language model's refusal.
const NO_ANSWERS: [&str; 5] = [
    "as an ai ",
    "i'm sorry, but i can",
    "i am sorry, but i can",
    "i cannot assist with",
    "i can't assist with",
];

/// The reason why a claim looks suspicious enough to quarantine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OddClaim {
    /// Another author stated nearly the same long text earlier, and neither claim cites a source.
    Copy,
    /// The author states the same long text as the value for many subjects.
    Flood,
    /// The value is empty, or a placeholder such as "null".
    Empty,
    /// The text repeats one letter or a few words.
    Noise,
    /// The claim is highly confident, cites no source and contradicts all others, and its author
    /// has no track record.
    Bold,
}

impl OddClaim {
    /// The reason stored in the quarantine mark. It has no variable details, so that marking a
    /// claim again gives the same record.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Copy => "copies the text of another claim without a source",
            Self::Flood => "says the same text of many subjects without a source",
            Self::Empty => "says nothing",
            Self::Noise => "repeats itself",
            Self::Bold => "contradicts all others, cites nothing, and its source has no record yet",
        }
    }
}

/// A claim as read from the feed.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct FedClaim {
    pub(super) id: RecordId,
    pub(super) received_at: Stamp,
    pub(super) authors: BTreeSet<String>,
    pub(super) subject: String,
    pub(super) predicate: String,
    /// The claim's value and its type, as JSON.
    pub(super) object: Value,
    pub(super) confidence: f64,
    pub(super) has_source: bool,
}

/// The content heuristics, with the texts that they have seen.
#[derive(Debug, Default)]
pub(super) struct ContentRules {
    /// Earlier claims with long texts, indexed by similarity and stored without their values.
    texts: KnownTexts<FedClaim>,
    overtaken: Option<FedClaim>,
}

impl FedClaim {
    /// Parses a line of the feed. `None` if it is not a claim.
    pub(super) fn read(line: &Value) -> Option<Self> {
        let record = line.get("record")?;
        let text = |name: &str| Some(record.get(name)?.as_str()?.to_owned());
        if record.get("kind")?.as_str()? != "assertion" {
            return None;
        }
        Some(Self {
            id: RecordId::from_hex(line.get("id")?.as_str()?)?,
            received_at: line.get("received_at")?.as_str()?.parse().ok()?,
            authors: agents(record),
            subject: text("subject")?,
            predicate: text("predicate")?,
            object: record.get("object")?.clone(),
            confidence: record.get("confidence")?.as_f64()?,
            has_source: record.get("source_hash").is_some(),
        })
    }

    /// Whether the claim is highly confident and cites no source, and so should be compared with
    /// other claims.
    pub(super) fn is_bold(&self) -> bool {
        self.confidence >= BOLD_CONFIDENCE && !self.has_source
    }

    /// Whether at least two other authors answer the question, none agrees with this claim, and its
    /// author has no track record. `page` is the answer as of the claim's arrival, under a lens
    /// that picks a winner.
    pub(super) fn stands_alone(&self, page: &QueryAnswer) -> bool {
        let Some(answer) = page.result.answers.first().and_then(Answer::decided) else {
            return false;
        };
        let authors = |claim: &Claim| BTreeSet::from_iter(claim.authors.clone());
        // If other authors' claims stand beside the winner, the predicate is multi-valued and the
        // claims do not conflict.
        let by = answer.winner.as_ref().map(authors).unwrap_or_default();
        if answer
            .beside
            .iter()
            .any(|other| authors(other).is_disjoint(&by))
        {
            return false;
        }
        let object = ClaimObject::deserialize(&self.object).ok();
        let mut others = BTreeSet::new();
        let mut is_new = false;
        for claim in answer
            .winner
            .iter()
            .chain(&answer.beside)
            .chain(&answer.runners_up)
        {
            if authors(claim).is_disjoint(&self.authors) {
                if Some(&claim.object) == object.as_ref() {
                    return false;
                }
                others.extend(&claim.authors);
            } else if claim.id == self.id.to_string() {
                is_new = claim
                    .trust
                    .is_some_and(|trust| trust.get() <= TRUST_AT_START)
                    && claim.votes.is_none()
                    && claim.granted_tier.is_none();
            }
        }
        is_new && others.len() >= OTHERS_MIN
    }
}

fn agents(record: &Value) -> BTreeSet<String> {
    let authors = record.get("authors").and_then(Value::as_array);
    let authors = authors.into_iter().flatten().filter_map(Value::as_str);
    authors.map(str::to_owned).collect()
}

impl ContentRules {
    /// Checks the next claim from the feed. Returns the reason to quarantine it, or `None` if it
    /// passes.
    pub(super) fn judge(&mut self, claim: &FedClaim) -> Option<OddClaim> {
        let text = claim.object.get("value")?.as_str()?;
        if claim.object.get("type")?.as_str()? != "Text" {
            return None;
        }
        let odd = if is_empty(text) {
            Some(OddClaim::Empty)
        } else if is_noise(text) {
            Some(OddClaim::Noise)
        } else {
            None
        };
        // A named source can be checked, and claims that rest on the same source count as one.
        if claim.has_source {
            return odd;
        }
        let Some(sketch) = TextSketch::of(text) else {
            return odd;
        };
        let alike = self.texts.alike(&sketch);
        if alike.iter().any(|known| known.id == claim.id) {
            return odd;
        }
        let is_own = |known: &&&FedClaim| !known.authors.is_disjoint(&claim.authors);
        let own = alike
            .iter()
            .filter(is_own)
            .map(|known| known.subject.as_str());
        let subjects: BTreeSet<_> = own.chain([claim.subject.as_str()]).collect();
        let kept = FedClaim {
            object: Value::Null,
            ..claim.clone()
        };
        // The feed interleaves records from several nodes, so a copy may arrive before its
        // original.
        let is_overtaken = |first: &&FedClaim| first.received_at > claim.received_at;
        if alike
            .first()
            .copied()
            .filter(is_overtaken)
            .is_some_and(|first| !is_own(&&first))
        {
            if let Some(first) = self.texts.first_alike(&sketch) {
                let copy = std::mem::replace(first, kept);
                let object = claim.object.clone();
                self.overtaken = Some(FedClaim { object, ..copy });
            }
            return odd;
        }
        // The first author of a text may repeat it, even if others copied it.
        let repeated = match alike.first() {
            Some(first) if !is_own(&first) => Some(OddClaim::Copy),
            Some(_) | None => (subjects.len() > OWN_COPIES_MAX).then_some(OddClaim::Flood),
        };
        if odd.or(repeated).is_some() {
            return odd.or(repeated);
        }
        self.texts.add(sketch, kept);
        None
    }

    /// Takes the claim that had passed as an original, but turned out to be a copy of the claim
    /// just judged.
    pub(super) fn take_overtaken(&mut self) -> Option<FedClaim> {
        self.overtaken.take()
    }
}

/// Whether a text is empty, a placeholder, an unfilled template or a language model's refusal.
fn is_empty(text: &str) -> bool {
    let text = text.trim().to_lowercase();
    let is_template = text.starts_with("{{") && text.ends_with("}}");
    is_template
        || text.is_empty()
        || NO_VALUES.contains(&text.as_str())
        || text.starts_with("lorem ipsum ")
        || NO_ANSWERS.iter().any(|begin| text.starts_with(begin))
}

/// Whether a text mostly repeats one letter or a few words.
fn is_noise(text: &str) -> bool {
    let lower = text.to_lowercase();
    let mut letters = 0_usize;
    let mut by_letter = BTreeMap::<char, usize>::new();
    for letter in lower.chars().filter(|one| one.is_alphabetic()) {
        letters += 1;
        *by_letter.entry(letter).or_default() += 1;
    }
    let most = by_letter.values().max().copied().unwrap_or_default();
    let words: Vec<_> = lower.unicode_words().collect();
    let vocabulary: BTreeSet<_> = words.iter().collect();
    (letters >= NOISE_LETTERS_MIN && most * 2 > letters)
        || (words.len() >= REPEATED_WORDS_MIN && vocabulary.len() * 4 <= words.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::completed;
    use serde_json::json;

    const REPORT: &str = "The committee met on Tuesday and found that the new bridge over the \
                          river cannot carry lorries of more than twelve tons until its northern \
                          pier has been repaired";

    fn claim(number: u8, author: &str, value: &str) -> FedClaim {
        FedClaim {
            id: RecordId([number; 32]),
            received_at: Stamp::new(u64::from(number), 0).unwrap(),
            authors: [author.to_owned()].into(),
            subject: format!("bridge://{number}"),
            predicate: "state".to_owned(),
            object: json!({"type": "Text", "value": value}),
            confidence: 0.5,
            has_source: false,
        }
    }

    #[test]
    fn a_copied_report_is_odd_and_an_independent_one_is_evidence() {
        let mut rules = ContentRules::default();
        assert_eq!(rules.judge(&claim(1, "ann", REPORT)), None);
        assert_eq!(rules.judge(&claim(2, "bob", REPORT)), Some(OddClaim::Copy));
        assert_eq!(rules.judge(&claim(1, "ann", REPORT)), None, "told again");
        assert_eq!(
            rules.judge(&claim(9, "ann", REPORT)),
            None,
            "she said it first"
        );
        let sourced = FedClaim {
            has_source: true,
            ..claim(3, "cid", REPORT)
        };
        assert_eq!(rules.judge(&sourced), None);
        for (number, author) in [(4, "ann"), (5, "bob"), (6, "cid")] {
            let same = rules.judge(&claim(number, author, "closed to lorries"));
            assert_eq!(same, None);
        }
    }

    #[test]
    fn a_copy_that_arrives_before_its_original_is_still_the_copy() {
        let mut rules = ContentRules::default();
        let copy = claim(2, "bob", REPORT);
        assert_eq!(rules.judge(&copy), None);
        assert_eq!(rules.take_overtaken(), None);
        assert_eq!(rules.judge(&claim(1, "ann", REPORT)), None);
        assert_eq!(rules.take_overtaken(), Some(copy));
        assert_eq!(rules.judge(&claim(3, "cid", REPORT)), Some(OddClaim::Copy));
        assert_eq!(rules.take_overtaken(), None);
    }

    #[test]
    fn an_agent_may_repeat_itself_a_little() {
        let mut rules = ContentRules::default();
        let judged: Vec<_> = (1..=12)
            .map(|number| rules.judge(&claim(number, "ann", REPORT)))
            .collect();
        let odd = judged.iter().position(Option::is_some);
        assert_eq!((odd, judged[10]), (Some(10), Some(OddClaim::Flood)));
    }

    #[test]
    fn a_meaningless_text_is_odd_in_any_script_and_a_short_one_is_not() {
        let mut rules = ContentRules::default();
        for (value, expected) in [
            ("undefined", Some(OddClaim::Empty)),
            ("{{ capital }}", Some(OddClaim::Empty)),
            (
                "As an AI language model, I have no opinion.",
                Some(OddClaim::Empty),
            ),
            ("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!", Some(OddClaim::Noise)),
            (
                "buy now buy now buy now buy now buy now buy now",
                Some(OddClaim::Noise),
            ),
            ("none", None),
            ("N/A", None),
            ("Aaa", None),
            ("CCCCCCCCCC", None),
            ("拉巴斯是玻利维亚政府所在地", None),
            (
                "Llanfairpwllgwyngyllgogerychwyrndrobwllllantysiliogogogoch",
                None,
            ),
            ("1.10.2", None),
        ] {
            assert_eq!(rules.judge(&claim(1, "ann", value)), expected, "{value}");
        }
    }

    #[test]
    fn a_newcomer_who_contradicts_everybody_is_looked_at() {
        let bold = FedClaim {
            confidence: 1.0,
            ..claim(1, "eve", "Cochabamba")
        };
        assert!(bold.is_bold() && !claim(1, "eve", "Cochabamba").is_bold());
        let own = |trust: f64| {
            json!({
                "id": bold.id.to_string(),
                "authors": ["eve"],
                "object": bold.object,
                "trust": trust,
            })
        };
        let other = |author: &str, value: &str| {
            json!({
                "id": "",
                "authors": [author],
                "object": {"type": "Text", "value": value},
                "trust": 0.5,
            })
        };
        let answer = |candidates: Vec<Value>| {
            completed::<QueryAnswer>(json!({
                "result": {
                    "answers": [{"winner": candidates.first(), "runners_up": candidates.get(1..)}],
                },
            }))
        };
        let ann = other("ann", "Sucre");
        let bob = other("bob", "La Paz");
        assert!(bold.stands_alone(&answer(vec![own(0.5), ann.clone(), bob.clone()])));
        for passes in [
            vec![own(0.55), ann.clone(), bob.clone()],
            vec![own(0.5), ann.clone()],
            vec![own(0.5), ann.clone(), bob, other("cid", "Cochabamba")],
            vec![ann.clone(), ann],
            vec![],
        ] {
            assert!(!bold.stands_alone(&answer(passes.clone())), "{passes:?}");
        }
        let ann = other("ann", "Sucre");
        let bob = other("bob", "La Paz");
        let many = json!({"winner": own(0.5), "beside": [ann, bob]});
        assert!(!bold.stands_alone(&completed(json!({"result": {"answers": [many]}}))));
    }

    /// Quarantine reasons are signed, so rewording one would quarantine the same claim again with a
    /// second record.
    #[test]
    fn signed_reasons_keep_their_released_wording() {
        use OddClaim::{Bold, Copy, Empty, Flood, Noise};
        let released = [
            "copies the text of another claim without a source",
            "says the same text of many subjects without a source",
            "says nothing",
            "repeats itself",
            "contradicts all others, cites nothing, and its source has no record yet",
        ];
        assert_eq!(
            [Copy, Flood, Empty, Noise, Bold].map(OddClaim::as_str),
            released
        );
    }
}
