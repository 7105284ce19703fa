//! Chooses the [marks](ClaimMarks) of an act's claims.

use super::question::AgentView;
use super::{Act, ActKind, ActPeriod};
use crate::Timestamp;
use crate::lens::ClaimValue;
use crate::record::{ClaimMarks, SparedPeriods, StatementRole, Validity};

/// The marks of the claims that an act makes for `period`, at `timestamp`.
pub(super) fn marks(
    act: &Act,
    view: &AgentView<'_>,
    period: Validity,
    timestamp: Timestamp,
) -> ClaimMarks {
    // With many values `Say` replaces nothing, and the other acts retract what they replace.
    let has_role = act.kind == ActKind::Add || !view.has_many_values();
    let is_undated = act.period == ActPeriod::Unnamed && !period.is_bounded();
    ClaimMarks {
        role: has_role.then(|| act.role()),
        spares: is_undated
            .then(|| spared_periods(view, timestamp))
            .flatten(),
    }
}

/// The narrowest choice that spares all periods which do not include `timestamp`. It is `None` if
/// there are none, because a read cannot skip the history below a claim that spares periods.
fn spared_periods(view: &AgentView<'_>, timestamp: Timestamp) -> Option<SparedPeriods> {
    let now = timestamp.into();
    let others = view.those(&view.upheld, |it| {
        !it.is_end() && !it.period().contains(now)
    });
    let mut choices = SparedPeriods::ALL
        .into_iter()
        .filter(|_| !others.is_empty());
    choices.find(|it| {
        view.each(&others)
            .all(|(_, claim)| it.include(claim.period(), now))
    })
}

impl Act {
    /// The role of the act's claims, if they are marked with one.
    pub(super) fn role(&self) -> StatementRole {
        if self.kind == ActKind::Add {
            return StatementRole::Addition(self.now.ms());
        }
        // A caller that chooses one timestamp for several acts makes one statement of them.
        if self.timestamp.is_some() {
            return StatementRole::Whole(0);
        }
        let mut hasher = blake3::Hasher::new_derive_key("stemedb whole statement");
        for value in &self.values {
            let (kind, number, text) = ClaimValue::from(&value.object).key();
            hasher.update(&[kind]).update(&number.to_le_bytes());
            for text in [text, value.unit.as_deref().unwrap_or_default()] {
                hasher
                    .update(&(text.len() as u64).to_le_bytes())
                    .update(text.as_bytes());
            }
        }
        let mut number = [0; 8];
        hasher.finalize_xof().fill(&mut number);
        StatementRole::Whole(u64::from_be_bytes(number))
    }
}
