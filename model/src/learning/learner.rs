//! A vote weighted by each author's record, repeated until the records settle.

use super::{AuthorRecord, ObservedQuestion, ReliabilityModel};
use crate::AgentId;
use crate::lens::WHOLE;
use std::collections::BTreeMap;

/// What a run of learning gives.
#[derive(Clone, Debug)]
pub struct LearningOutcome {
    /// What was learned.
    pub model: ReliabilityModel,
    /// The questions that it was learned from.
    pub questions: u64,
    /// Their testimonies.
    pub claims: u64,
    /// Those of the questions that have gold.
    pub gold: u64,
    /// 1, or how many questions were read for each that was kept.
    pub sampled_one_in: u64,
}

/// Collects questions and learns from them.
#[derive(Debug)]
pub struct ReliabilityLearner {
    room_bytes: usize,
    questions: Vec<Vec<(AgentId, usize)>>,
}

impl ReliabilityLearner {
    /// A learner that keeps at most so many bytes.
    pub fn new(memory_bytes_max: usize) -> Self {
        Self {
            room_bytes: memory_bytes_max,
            questions: Vec::new(),
        }
    }

    /// Takes in a question. Questions come in ascending order.
    pub fn add(&mut self, question: &ObservedQuestion<'_>) {
        let said: Vec<_> = (question.testimonies.iter().map(|t| (t.author, t.value))).collect();
        self.room_bytes = self.room_bytes.saturating_sub(said.len() * 40);
        if said.len() > 1 && self.room_bytes > 0 {
            self.questions.push(said);
        }
    }

    /// Learns.
    pub fn finish(self) -> LearningOutcome {
        let claims = self.questions.iter().map(|said| said.len() as u64).sum();
        let mut authors = BTreeMap::<AgentId, AuthorRecord>::new();
        for _ in 0..10 {
            let mut errors = BTreeMap::<AgentId, (u64, u64)>::new();
            for said in &self.questions {
                let mut sums = BTreeMap::<usize, u64>::new();
                for (author, value) in said {
                    *sums.entry(*value).or_default() +=
                        authors.get(author).map_or(WHOLE, |record| record.weight);
                }
                let total = sums.values().sum::<u64>().max(1);
                for (author, value) in said {
                    let entry = errors.entry(*author).or_default();
                    entry.0 += WHOLE - sums.get(value).map_or(0, |sum| sum * WHOLE / total);
                    entry.1 += 1;
                }
            }
            let mean = errors.values().map(|entry| entry.0).sum::<u64>() / u64::max(claims, 1);
            for (author, (wrong, of)) in errors {
                let error = ((wrong + 10 * mean) / (of + 10)).max(1000);
                let record = AuthorRecord {
                    right: u32::try_from(of - wrong / WHOLE).unwrap_or(u32::MAX),
                    of: u32::try_from(of).unwrap_or(u32::MAX),
                    weight: (WHOLE - error) * WHOLE / error,
                };
                authors.insert(author, record);
            }
        }
        LearningOutcome {
            model: ReliabilityModel { authors },
            questions: self.questions.len() as u64,
            claims,
            gold: 0,
            sampled_one_in: 1,
        }
    }
}
