//! Plans how to convert a predicate's numbers from one written unit.
//!
//! The target unit comes from the predicate's definition, else from its stored claims, else from
//! its first value in the input, without any scale. An import stores claims only in the unit that
//! it chose, so repeating it chooses the same unit.

use model::comparison::unit_key;
use model::units::{UnitConversion, WrittenUnit};

/// Maximum candidate target units per predicate.
pub(super) const UNITS_MAX: usize = 16;

/// The target unit of a predicate, or the candidates for it.
#[derive(Debug)]
pub(super) enum PredicateUnit {
    /// The unit from a curator's predicate definition.
    Defined(String),
    /// The units of the predicate's numbers, most common first. An empty string means no unit.
    InUse(Vec<String>),
}

/// How to convert numbers that are written in one unit.
#[derive(Debug)]
pub(super) struct UnitPlan {
    /// The conversion and the resulting unit; `None` if the claim stays unchanged.
    pub change: Option<(UnitConversion, String)>,
    /// Why the number may not be comparable with others.
    pub doubt: Option<UnitDoubt>,
    /// Whether the written unit is known but cannot be converted to the predicate's unit.
    pub is_unlike: bool,
    /// Whether the target unit is the predicate's, rather than just the written unit without its
    /// scale (such as "thousand").
    pub is_adopted: bool,
}

/// Why a unit is left unconverted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum UnitDoubt {
    /// The unit has several meanings.
    Ambiguous,
    /// The unit is not recognised.
    Unknown,
    /// The unit cannot be converted to the given unit from the predicate's definition.
    UnlikeDefined(String),
    /// The unit cannot be converted to the given unit, which other claims use.
    UnlikeOthers(String),
}

impl PredicateUnit {
    /// Plans the conversion from the written unit `text`. If it converts to none of the units in
    /// use, it is added to them.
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
