//! The kinds of requests to send and their weights, as in `write=3,write:all=1,authority=6`.

use api_types::admin::AckLevel;
use model::lens::Lens;
use std::fmt;
use std::str::FromStr;

/// Maximum sum of the weights in a benchmark's mix of request kinds.
const WEIGHT_MAX: u32 = 1_000;

/// A kind of request that the benchmark can send, such as a write or a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// `POST /v1/assert` of one new claim.
    Write(AckLevel),
    /// `POST /v1/records` with a batch of new claims.
    Batch(AckLevel),
    /// `GET /v1/query` about one question.
    Query(Lens),
}

/// Kinds of requests with their weights, in the order in which they were named.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RequestMix(Vec<(RequestKind, u32)>);

impl RequestMix {
    /// The kinds of request, without their weights.
    pub(crate) fn kinds(&self) -> impl ExactSizeIterator<Item = RequestKind> {
        self.0.iter().map(|(kind, _)| *kind)
    }

    /// Returns one round of the schedule, as indices into the mix. Each kind occurs as often as its
    /// weight, spread evenly (nginx's smooth weighted round robin).
    pub(crate) fn turns(&self) -> Vec<usize> {
        let whole: u32 = self.0.iter().map(|(_, weight)| weight).sum();
        let mut due = vec![0_i64; self.0.len()];
        let turn = |_| {
            for (due, (_, weight)) in due.iter_mut().zip(&self.0) {
                *due += i64::from(*weight);
            }
            let next = (0..due.len())
                .max_by_key(|at| (due.get(*at).copied(), std::cmp::Reverse(*at)))
                .unwrap_or(0);
            if let Some(due) = due.get_mut(next) {
                *due -= i64::from(whole);
            }
            next
        };
        (0..whole).map(turn).collect()
    }
}

impl FromStr for RequestMix {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut mix = Vec::new();
        for part in text.split(',') {
            let (name, weight) = part.split_once('=').unwrap_or((part, "1"));
            let kind = RequestKind::from_str(name.trim())?;
            let weight = weight
                .trim()
                .parse()
                .ok()
                .filter(|weight| (1..=WEIGHT_MAX).contains(weight));
            let weight = weight.ok_or_else(|| {
                format!("the weight of {name} must be a whole number from 1 to {WEIGHT_MAX}")
            })?;
            if mix.iter().any(|(other, _)| *other == kind) {
                return Err(format!("{kind} is listed twice"));
            }
            mix.push((kind, weight));
        }
        if mix.iter().map(|(_, weight)| weight).sum::<u32>() > WEIGHT_MAX {
            return Err(format!("the weights must add up to at most {WEIGHT_MAX}"));
        }
        Ok(Self(mix))
    }
}

impl FromStr for RequestKind {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let (kind, ack) = name
            .split_once(':')
            .unwrap_or((name, AckLevel::Default.as_str()));
        let ack = AckLevel::ALL
            .into_iter()
            .find(|known| known.as_str() == ack);
        match (kind, ack) {
            ("write", Some(ack)) => Ok(Self::Write(ack)),
            ("batch", Some(ack)) => Ok(Self::Batch(ack)),
            _ => Lens::from_word(name).map(Self::Query).ok_or_else(|| {
                format!(
                    "{name:?} is not a kind of request: expected write or batch (optionally with \
                     :1 or :all), or a lens"
                )
            }),
        }
    }
}

impl fmt::Display for RequestKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, ack) = match self {
            Self::Write(ack) => ("write", ack),
            Self::Batch(ack) => ("batch", ack),
            Self::Query(lens) => return f.write_str(lens.as_str()),
        };
        if *ack == AckLevel::Default {
            f.write_str(name)
        } else {
            write!(f, "{name}:{}", ack.as_str())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mix_reads_back_what_its_kinds_print() {
        let mix: RequestMix = "write=3,write:all,batch:1=2, epoch_aware:authority=1"
            .parse()
            .unwrap();
        let printed: Vec<_> = mix.kinds().map(|kind| kind.to_string()).collect();
        assert_eq!(
            printed,
            ["write", "write:all", "batch:1", "epoch_aware:authority"]
        );
        assert_eq!(
            printed
                .join(",")
                .parse::<RequestMix>()
                .unwrap()
                .kinds()
                .collect::<Vec<_>>(),
            mix.kinds().collect::<Vec<_>>()
        );
        for wrong in [
            "",
            "write=0",
            "write=x",
            "write,write",
            "write:2",
            "best",
            "write=600,batch=600",
            "write=-1",
        ] {
            assert!(wrong.parse::<RequestMix>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn each_kind_has_as_many_turns_as_it_weighs_and_they_are_spread() {
        let turns = |text: &str| text.parse::<RequestMix>().unwrap().turns();
        assert_eq!(turns("write"), [0]);
        assert_eq!(turns("write=4,skeptic=2,batch=1"), [0, 1, 0, 2, 0, 1, 0]);
    }
}
