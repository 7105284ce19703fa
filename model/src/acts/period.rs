//! The period of an act: as it is asked for, and as it is signed.

use super::ActRefusal;
use super::question::{AgentView, ClaimSet};
use crate::lens::StoredClaim;
use crate::record::Validity;
use crate::timeline::PERIOD_META_KEY;
use crate::{Assertion, InputRefusal, RefusalCode};
use std::collections::BTreeMap;

/// The time that an act is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ActPeriod {
    /// No period was given. The act applies to all time but the question's closed periods, unless
    /// that is ambiguous.
    Unnamed,
    /// Explicit bounds. If both are absent, the act applies to all time.
    Exact(NamedPeriod),
    /// A period given by name. The bounds come from claims on the question that use this name, or
    /// else from the calendar.
    Named {
        /// The period's name, such as `2015-2020`. Sources differ on its bounds: some end it at the
        /// start of 2020.
        name: String,
        /// The bounds that the period's name has on the calendar, if any. The act never extends
        /// beyond them.
        calendar: Option<Validity>,
    },
}

/// A validity period with an optional name. Defaults to all time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamedPeriod {
    /// The start and end of the period; either may be unbounded.
    pub validity: Validity,
    /// The period's name, such as `2020-Q1`, which is signed with the bounds.
    pub name: Option<String>,
}

/// The bounded periods that a refused act could specify instead.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeriodChoices {
    /// The last [`PeriodChoices::LISTED_MAX`] periods, in ascending order.
    pub listed: Vec<NamedPeriod>,
    /// Number of earlier periods that are not listed.
    pub left_out: usize,
}

impl ActPeriod {
    /// Resolves the period against the question's claims; `None` if no period was given.
    pub(super) fn on(&self, view: &AgentView<'_>) -> Result<Option<NamedPeriod>, ActRefusal> {
        let (name, calendar) = match self {
            Self::Unnamed => return Ok(None),
            Self::Exact(period) => return Ok(Some(period.clone())),
            Self::Named { name, calendar } => (name, *calendar),
        };
        let upheld = view.upheld.iter().copied();
        let namesakes = upheld.filter(|at| view.period_name(*at) == Some(name));
        let mut choices = PeriodChoices::as_signed(view, &namesakes.collect());
        let is_calendar = |it: &NamedPeriod| Some(it.validity) == calendar;
        let validity = match choices.listed.as_slice() {
            [only] if calendar.unwrap_or_default().covers(only.validity) => Some(only.validity),
            all if all.is_empty() || all.iter().any(is_calendar) => calendar,
            _ => {
                // These periods share a name, so offer them by their bounds.
                choices.listed.iter_mut().for_each(|it| it.name = None);
                return Err(ActRefusal::AmbiguousPeriod(choices));
            }
        };
        let expected = "`all`, or a period such as 2020, 2020-Q1, 2020-03, 2015-2020, a day, \
            `today` or `since 2023`";
        let unknown = || InputRefusal::new(RefusalCode::UnknownValue, "period", expected);
        Ok(Some(NamedPeriod {
            validity: validity.ok_or_else(unknown)?,
            name: Some(name.clone()),
        }))
    }

    /// The widest period that the act may affect, regardless of existing claims.
    pub(super) fn reach(&self) -> Validity {
        match self {
            Self::Unnamed => Validity::default(),
            Self::Exact(period) => period.validity,
            Self::Named { calendar, .. } => calendar.unwrap_or_default(),
        }
    }
}

impl NamedPeriod {
    /// Returns a claim's validity period, named from its metadata if the period is bounded.
    pub fn of(claim: &Assertion) -> Self {
        let name = claim
            .meta
            .get(PERIOD_META_KEY)
            .filter(|_| claim.validity.is_bounded());
        Self {
            validity: claim.validity,
            name: name.map(str::to_owned),
        }
    }
}

impl PeriodChoices {
    /// Maximum number of periods listed.
    pub const LISTED_MAX: usize = 100;

    /// The distinct periods of these claims.
    pub(super) fn of(view: &AgentView<'_>, claims: &ClaimSet) -> Self {
        Self::by(view, claims, |claim| claim.period())
    }

    /// The distinct periods that these claims state themselves, whatever has ended them since.
    pub(super) fn as_signed(view: &AgentView<'_>, claims: &ClaimSet) -> Self {
        Self::by(view, claims, |claim| claim.validity)
    }

    fn by(
        view: &AgentView<'_>,
        claims: &ClaimSet,
        period_of: fn(&StoredClaim<'_>) -> Validity,
    ) -> Self {
        let mut periods = BTreeMap::new();
        for (at, claim) in view
            .each(claims)
            .filter(|(_, it)| period_of(it).is_bounded())
        {
            let period = period_of(claim);
            let bounds = (period.from(), period.to());
            let (_, name) = periods.entry(bounds).or_insert((period, None));
            let own_name = view.period_name(at).filter(|_| period == claim.validity);
            *name = own_name.max(*name);
        }
        let left_out = periods.len().saturating_sub(Self::LISTED_MAX);
        let listed = periods.into_values().skip(left_out);
        let listed = listed.map(|(validity, name)| NamedPeriod {
            validity,
            name: name.map(str::to_owned),
        });
        Self {
            listed: listed.collect(),
            left_out,
        }
    }
}

/// The intersection of these claims' validity periods; `None` if it is empty.
pub(super) fn shared(view: &AgentView<'_>, claims: &ClaimSet) -> Option<Validity> {
    let mut periods = view.each(claims).map(|(_, claim)| claim.period());
    periods.try_fold(Validity::default(), Validity::overlap)
}
