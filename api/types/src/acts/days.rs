//! The period of an act in its user's time zone.

use dates::{TimeBounds, UserClock, UserZone, widest_bounds};
use model::ValidTime;
use model::acts::{Act, ActPeriod};
use model::record::Validity;

/// Returns the act with the words and days of its period read by its own clock in `zone`.
pub fn in_zone(mut act: Act, zone: UserZone) -> Act {
    let clock = UserClock::new(zone, act.now.ms());
    if let ActPeriod::Named { name, calendar } = &mut act.period {
        *name = clock.period_name(name);
        *calendar = clock.stated_bounds(name).and_then(validity).or(*calendar);
    }
    act
}

/// Returns the act with a period that reaches the claims on its days in any zone; `None` if that
/// changes nothing.
pub fn in_any_zone(act: &Act) -> Option<Act> {
    let ActPeriod::Named { name, calendar } = &act.period else {
        return None;
    };
    let widest = Some(validity(widest_bounds(name)?)?);
    (widest != *calendar).then(|| Act {
        period: ActPeriod::Named {
            name: name.clone(),
            calendar: widest,
        },
        ..act.clone()
    })
}

fn validity(bounds: TimeBounds) -> Option<Validity> {
    let end = |ms: Option<i64>| ms.map_or(Some(None), |ms| ValidTime::from_ms(ms).map(Some));
    Validity::new(end(bounds.from)?, end(bounds.to)?).ok()
}
