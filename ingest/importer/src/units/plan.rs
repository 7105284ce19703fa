//! Decides what becomes of the numbers of one predicate that are written in one unit.
//!
//! The predicate's unit is that of its definition. Without one it is the unit of its stored claims,
//! else the first in the input, less any scale. An import adds claims only in the unit that it
//! chose, so the same import chooses it again.

use model::comparison::unit_key;
use model::units::{UnitConversion, WrittenUnit};

/// The most units of one predicate that others are converted to.
pub(super) const UNITS_MAX: usize = 16;

/// What is known of a predicate's unit.
#[derive(Debug)]
pub(super) enum PredicateUnit {
    /// A curator defined it.
    Defined(String),
    /// The units of its numbers, the most used first; an empty one stands for none.
    InUse(Vec<String>),
}

/// What becomes of a number.
#[derive(Debug)]
pub(super) struct UnitPlan {
    /// The arithmetic, and the unit of its result; nothing if the claim stays as it is.
    pub change: Option<(UnitConversion, String)>,
    /// Why the number may not be comparable with others.
    pub doubt: Option<UnitDoubt>,
    /// Whether it is a known unit that does not convert to the one that the predicate has.
    pub is_unlike: bool,
    /// Whether the unit is that of other claims, and not the written one less its scale.
    pub is_adopted: bool,
}

/// Why a unit is kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum UnitDoubt {
    /// It has several meanings.
    Ambiguous,
    /// Nothing is known of it.
    Unknown,
    /// It does not convert to this unit of the definition.
    UnlikeDefined(String),
    /// It does not convert to this unit of other claims.
    UnlikeOthers(String),
}

impl PredicateUnit {
    /// The plan for a unit as it is written. One that converts to none in use is in use after that.
    pub(super) fn plan(&mut self, predicate: &str, text: &str) -> UnitPlan {
        let written = WrittenUnit::read(text);
        let conversion = |to: &WrittenUnit| UnitConversion::between(&written, to, predicate);
        let planned = |conversion, unit: &str, doubt| UnitPlan {
            change: (unit_key(unit) != unit_key(text)).then(|| (conversion, unit.to_owned())),
            doubt,
            is_unlike: false,
            is_adopted: unit != written.unscaled,
        };
        let unscaled = UnitConversion::by_power(written.scale());
        let unlike = match self {
            Self::Defined(unit) => {
                let to = WrittenUnit::read(unit);
                let by_scale = (written.is_scale_alone())
                    .then(|| UnitConversion::by_power(written.scale() - to.scale()));
                if let Some(conversion) = by_scale.or_else(|| conversion(&to)) {
                    return planned(conversion, unit, None);
                }
                Some(UnitDoubt::UnlikeDefined(unit.clone()))
            }
            Self::InUse(_) if unit_key(&written.unscaled).is_empty() => {
                return planned(unscaled, &written.unscaled, None);
            }
            Self::InUse(units) => {
                let found = units.iter().find_map(|unit| {
                    let to = WrittenUnit::read(unit).unscaled;
                    let conversion = conversion(&WrittenUnit::read(&to))?;
                    (!to.is_empty()).then_some((conversion, to))
                });
                if let Some((conversion, unit)) = found {
                    return planned(conversion, &unit, None);
                }
                let differs = |unit: &&String| {
                    unit_key(&WrittenUnit::read(unit).unscaled) != unit_key(&written.unscaled)
                };
                let unlike = units.iter().find(differs).cloned();
                if units.len() < UNITS_MAX {
                    units.push(written.unscaled.clone());
                }
                unlike.map(UnitDoubt::UnlikeOthers)
            }
        };
        let is_unlike = unlike
            .as_ref()
            .is_some_and(|unlike| *unlike != UnitDoubt::UnlikeOthers(String::new()));
        let is_known = written.is_understood() || written.scale() != 0;
        let doubt = match written.is_ambiguous() {
            true => Some(UnitDoubt::Ambiguous),
            false => unlike.or((!is_known).then_some(UnitDoubt::Unknown)),
        };
        UnitPlan {
            is_unlike: is_unlike
                && (written.is_understood() || doubt == Some(UnitDoubt::Ambiguous)),
            ..planned(unscaled, &written.unscaled, doubt)
        }
    }
}
