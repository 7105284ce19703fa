//! What a unit measures, and how large it is.

/// What units measure. Areas and volumes are powers of a length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BaseQuantity {
    Amount,
    /// Months and years: no number of days is one of them.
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
    /// 2 for an area, 3 for a volume.
    pub exponent: i32,
    pub factor: f64,
    pub power: i32,
    /// Of a temperature, the number at which water freezes; else 0.
    pub freezing: f64,
}

impl BaseQuantity {
    /// The unit that is so many base units.
    pub(super) const fn of(self, factor: f64) -> UnitSize {
        UnitSize {
            quantity: self,
            exponent: 1,
            factor,
            power: 0,
            freezing: 0.0,
        }
    }

    /// The unit that is a power of ten of base units.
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

    /// Squared or cubed, by multiplying: `powi` may round differently from machine to machine.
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
