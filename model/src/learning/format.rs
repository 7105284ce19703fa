//! The binary encoding of a reliability model; `docs/internals/formats.md` has the diagram.

use super::calibration::CalibrationCurve;
use super::reliability::{LearnedAuthor, LearnedPredicate};
use super::tables::{ConfusionTables, LABELS_MAX};
use super::{AuthorRecord, GoldRecord, LearningMethod, ReliabilityModel};
use crate::AgentId;
use crate::lens::{Millionths, WHOLE};

/// Maximum weight in a decoded model, so that sums of weights cannot overflow.
const WEIGHT_MAX: Millionths = 1000 * WHOLE;

impl ReliabilityModel {
    /// Encodes the model for storage. Equal models have equal bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = ModelWriter(vec![self.method.model_version()]);
        out.number(self.newcomer);
        out.list(&self.authors, |out, author| {
            out.0.extend(author.id.0);
            out.record(author.record, self.method);
            out.number(author.bloc);
        });
        out.number(self.predicates.len() as u64);
        for (name, predicate) in &self.predicates {
            out.text(name);
            out.predicate(predicate, self.method);
        }
        out.0
    }

    /// Encodes a predicate name or a label as it appears in an encoded model.
    pub fn encode_text(text: &str) -> Vec<u8> {
        let mut out = ModelWriter(Vec::new());
        out.text(text);
        out.0
    }

    /// Decodes the output of [`Self::encode`]; `None` for any other bytes.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (version, rest) = bytes.split_first()?;
        let mut methods = LearningMethod::ALL.into_iter();
        let method = methods.find(|method| method.model_version() == *version)?;
        let mut input = ModelReader(rest);
        let newcomer = input.weight()?;
        let authors = input.list(|input| {
            Some(LearnedAuthor {
                id: AgentId(input.bytes()?),
                record: input.record(method)?,
                bloc: input.number()?,
            })
        })?;
        let predicates = input.list(|input| Some((input.text()?, input.predicate(method)?)))?;
        let model = Self {
            method,
            newcomer,
            authors,
            predicates: predicates.into_iter().collect(),
        };
        let sorted = model.authors.is_sorted_by(|a, b| a.id < b.id);
        (sorted && model.encode() == bytes).then_some(model)
    }
}

struct ModelWriter(Vec<u8>);

impl ModelWriter {
    fn predicate(&mut self, predicate: &LearnedPredicate, method: LearningMethod) {
        self.list(&predicate.records, |out, (author, record)| {
            out.number(*author);
            out.record(*record, method);
        });
        self.list(predicate.curve.as_slice(), |out, curve| {
            out.0.push(curve.slope);
            out.0.extend(curve.shift.to_le_bytes());
        });
        self.list(predicate.tables.as_slice(), |out, tables| {
            out.list(&tables.labels, |out, label| out.text(label));
            out.list(&tables.prior, |out, cost| out.number(*cost));
            out.list(&tables.authors, |out, author| out.number(*author));
            out.list(&tables.costs, |out, cost| out.number(*cost));
        });
    }

    fn record(&mut self, record: AuthorRecord, method: LearningMethod) {
        self.number(record.agrees);
        self.number(record.of);
        self.number(record.weight);
        if method != LearningMethod::Agreement2 {
            self.list(record.checked.as_slice(), |out, checked| {
                out.number(checked.right);
                out.number(checked.of);
            });
        }
    }

    fn text(&mut self, text: &str) {
        self.number(text.len() as u64);
        self.0.extend(text.as_bytes());
    }

    fn list<T>(&mut self, items: &[T], write: impl Fn(&mut Self, &T)) {
        self.number(items.len() as u64);
        for item in items {
            write(self, item);
        }
    }

    fn number(&mut self, number: impl Into<u64>) {
        let mut rest: u64 = number.into();
        loop {
            let [low, ..] = rest.to_le_bytes();
            rest >>= 7;
            self.0.push(if rest > 0 { low | 0x80 } else { low });
            if rest == 0 {
                return;
            }
        }
    }
}

struct ModelReader<'a>(&'a [u8]);

impl ModelReader<'_> {
    fn predicate(&mut self, method: LearningMethod) -> Option<LearnedPredicate> {
        let records: Vec<(u32, _)> =
            self.list(|input| Some((input.number()?, input.record(method)?)))?;
        let mut curves = self.list(|input| {
            Some(CalibrationCurve {
                slope: u8::from_le_bytes(input.bytes()?),
                shift: i8::from_le_bytes(input.bytes()?),
            })
        })?;
        let tables = self.list(Self::tables)?.pop();
        let sorted = records.is_sorted_by(|a, b| a.0 < b.0);
        sorted.then_some(LearnedPredicate {
            records,
            tables,
            curve: curves.pop(),
        })
    }

    fn tables(&mut self) -> Option<ConfusionTables> {
        let tables = ConfusionTables {
            labels: self.list(Self::text)?,
            prior: self.list(Self::number)?,
            authors: self.list(Self::number)?,
            costs: self.list(Self::number)?,
        };
        let labels = tables.labels.len();
        let fits = (2..=LABELS_MAX).contains(&labels)
            && tables.prior.len() == labels
            && tables.costs.len() == (tables.authors.len() + 1) * labels * labels
            && tables.authors.is_sorted_by(|a, b| a < b);
        fits.then_some(tables)
    }

    fn record(&mut self, method: LearningMethod) -> Option<AuthorRecord> {
        let record = AuthorRecord {
            agrees: self.number()?,
            of: self.number()?,
            weight: self.weight()?,
            checked: match method {
                LearningMethod::Agreement2 => None,
                LearningMethod::Agreement3 | LearningMethod::Agreement4 => {
                    self.list(Self::gold_record)?.pop()
                }
            },
        };
        (record.agrees <= record.of).then_some(record)
    }

    fn gold_record(&mut self) -> Option<GoldRecord> {
        let record = GoldRecord {
            right: self.number()?,
            of: self.number()?,
        };
        (record.of > 0 && record.right <= record.of).then_some(record)
    }

    fn weight(&mut self) -> Option<Millionths> {
        self.number().filter(|weight| *weight <= WEIGHT_MAX)
    }

    fn text(&mut self) -> Option<String> {
        let length = self.number()?;
        let text = self.0.split_off(..length)?;
        String::from_utf8(text.to_vec()).ok()
    }

    /// Reads a counted list. Each item consumes a byte or more, so a bogus count fails at the end
    /// of the input.
    fn list<T>(&mut self, read: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.number::<u64>()?).map(|_| read(self)).collect()
    }

    fn number<T: TryFrom<u64>>(&mut self) -> Option<T> {
        let mut number = 0;
        for shift in (0..64).step_by(7) {
            let [byte] = self.bytes()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return number.try_into().ok();
            }
        }
        None
    }

    fn bytes<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (bytes, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*bytes)
    }
}
