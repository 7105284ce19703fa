//! The physical quantities of units, and their sizes.

/// The physical quantity that a unit measures. Areas and volumes are powers of a length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BaseQuantity {
    Amount,
    /// Months and years, which do not convert to a fixed number of days.
    Calendar,
    Current,
    Data,
    Energy,
    Force,
    Frequency,
    Length,
    Mass,
    Power,
    Pressure,
    Share,
    Temperature,
    Time,
    Voltage,
}

/// A unit that is `factor * 10^power` times the base unit of its quantity. Powers of ten are kept
/// apart, since they convert without rounding.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct UnitSize {
    pub quantity: BaseQuantity,
    /// The power of the base quantity: 2 for an area, 3 for a volume.
    pub exponent: i32,
    pub factor: f64,
    pub power: i32,
    /// The freezing point of water if this is a temperature unit; otherwise 0.
    pub freezing: f64,
}

impl BaseQuantity {
    /// The unit equal to `factor` base units.
    pub(super) const fn of(self, factor: f64) -> UnitSize {
        UnitSize {
            quantity: self,
            exponent: 1,
            factor,
            power: 0,
            freezing: 0.0,
        }
    }

    /// The unit equal to `10^power` base units.
    pub(super) const fn metric(self, power: i32) -> UnitSize {
        self.of(1.0).times(1.0, power)
    }
}

impl UnitSize {
    pub(super) const fn temperature(kelvins: f64, freezing: f64) -> Self {
        Self {
            freezing,
            ..BaseQuantity::Temperature.of(kelvins)
        }
    }

    pub(super) const fn times(self, factor: f64, power: i32) -> Self {
        Self {
            factor: self.factor * factor,
            power: self.power + power,
            ..self
        }
    }

    /// Raises the unit to a power by repeated multiplication, because `powi` may round differently
    /// between machines.
    pub(super) const fn raised(self, exponent: i32) -> Self {
        if exponent <= 1 {
            return self;
        }
        Self {
            exponent: self.exponent * exponent,
            ..self.raised(exponent - 1).times(self.factor, self.power)
        }
    }

    pub(super) fn is_temperature(self) -> bool {
        self.quantity == BaseQuantity::Temperature
    }
}
