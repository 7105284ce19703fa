//! The choice of a lens: a rule, alone or behind `epoch_aware:`, and its name in requests and
//! answers.

/// How the claims on one question are resolved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lens {
    /// The rule by which this lens resolves conflicting claims.
    pub rule: Rule,
    /// Whether claims of superseded epochs are dropped before the rule sees any.
    pub epoch_aware: bool,
}

impl From<Rule> for Lens {
    fn from(rule: Rule) -> Self {
        Self {
            rule,
            epoch_aware: false,
        }
    }
}

const EPOCH_AWARE: &str = "epoch_aware:";

macro_rules! rules {
    ($($(#[$doc:meta])* $rule:ident = $word:literal;)*) => {
        impl Lens {
            /// The valid lens names, as listed in error messages and help.
            pub const CHOICES: &str = concat!(
                "one of ",
                $("`", $word, "`, ",)*
                "alone or after `epoch_aware:` as in `epoch_aware:authority`"
            );
        }

        /// A rule that resolves the claims on one question.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Rule {
            $($(#[$doc])* $rule,)*
        }

        impl Rule {
            /// All lens rules.
            pub const ALL: &[Self] = &[$(Self::$rule),*];

            /// The rule's name in requests and answers.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$rule => $word,)* }
            }
        }

        impl Lens {
            /// The lens's name: that of its rule, prefixed with `epoch_aware:` if applicable.
            pub fn as_str(self) -> &'static str {
                match self.rule {
                    $(Rule::$rule => if self.epoch_aware {
                        concat!("epoch_aware:", $word)
                    } else {
                        $word
                    },)*
                }
            }
        }
    };
}

rules! {
    /// Decides nothing: every candidate is shown.
    None = "none";
    /// The newest claim, by its clamped timestamp.
    Recency = "recency";
    /// The claim with the highest confidence.
    Confidence = "confidence";
    /// The value that most authors hold.
    Consensus = "consensus";
    /// The value with the most support from authors and votes together.
    VoteAwareConsensus = "vote_aware_consensus";
    /// Picks the claim with the highest confidence times author trust, within the strongest tier
    /// that has claims.
    Authority = "authority";
    /// Picks the claim with the highest confidence times author trust, regardless of tier.
    TrustAwareAuthority = "trust_aware_authority";
    /// A row per value with its share, and how contested the question is.
    Skeptic = "skeptic";
    /// Each populated tier's winner and conflict.
    Layered = "layered";
    /// Every stated value, strongest tier first, for constraints that all apply at once.
    Constraints = "constraints";
    /// The value whose authors have the most total reliability within the strongest tier.
    Evidence = "evidence";
}

impl Rule {
    /// Whether this rule picks one winning claim. Only such a rule can be a default lens.
    pub fn picks_winner(self) -> bool {
        match self {
            Self::Recency
            | Self::Confidence
            | Self::Consensus
            | Self::VoteAwareConsensus
            | Self::Authority
            | Self::TrustAwareAuthority
            | Self::Evidence => true,
            Self::None | Self::Skeptic | Self::Layered | Self::Constraints => false,
        }
    }

    /// Whether this rule takes curators' decisions and gold standards into account.
    pub fn heeds_decisions(self) -> bool {
        matches!(self, Self::Evidence | Self::Skeptic)
    }

    /// Parses a name from [`Rule::as_str`], such as `consensus`; `None` if unknown.
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|rule| rule.as_str() == word)
    }
}

impl Lens {
    /// All lenses: each resolution rule in its plain and its epoch-aware form.
    pub fn all() -> impl Iterator<Item = Self> + Clone {
        [false, true].into_iter().flat_map(|epoch_aware| {
            Rule::ALL.iter().map(move |rule| Self {
                rule: *rule,
                epoch_aware,
            })
        })
    }

    /// Parses a name from [`Lens::as_str`], with or without `epoch_aware:`; `None` if unknown.
    pub fn from_word(word: &str) -> Option<Self> {
        let behind = word.strip_prefix(EPOCH_AWARE);
        Rule::from_word(behind.unwrap_or(word)).map(|rule| Self {
            rule,
            epoch_aware: behind.is_some(),
        })
    }
}

#[test]
fn a_printed_lens_reads_back() {
    for lens in Lens::all() {
        assert_eq!(Lens::from_word(lens.as_str()), Some(lens));
    }
    let chain = Lens {
        rule: Rule::Authority,
        epoch_aware: true,
    };
    assert_eq!(chain.as_str(), "epoch_aware:authority");
    for wrong in [
        "",
        "best",
        "epoch_aware",
        "epoch_aware:",
        "epoch_aware:epoch_aware:none",
        "authority:epoch_aware",
    ] {
        assert_eq!(Lens::from_word(wrong), None, "{wrong}");
    }
}
