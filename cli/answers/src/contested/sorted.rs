//! Fetches the first page from the node's presorted list, to avoid scanning all questions.

use super::{ContestedCommand, ContestedPage, ContestedQuestion, LIMIT_DEFAULT};
use crate::survey::QuestionSurvey;
use api_types::answer::{ContestedList, ContestedResult};
use host::text_input::composed;
use model::comparison::ConflictKind;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::failure::CommandFailure;

/// The node's maximum page size for `/v1/contested`.
const NODE_LIMIT_MAX: usize = 100;
/// How often the node's survey may stall or restart before the command falls back to a scan.
const SETBACKS_MAX: u32 = 2;

impl ContestedCommand {
    /// Fetches the node's presorted list. Returns `None` if the list does not support the options,
    /// or is incomplete, for example under heavy writes.
    pub(super) fn sorted_by_node(
        &self,
        client: &NodeClient,
    ) -> Result<Option<ContestedResult>, CommandFailure> {
        let limit = self.limit.unwrap_or(LIMIT_DEFAULT);
        let is_plain = self.kind.is_none_or(|kind| kind == ConflictKind::Substance)
            && !(self.mine || self.cursor.is_some() || self.moment().is_some())
            && self.comparison.parameters().next().is_none()
            && self.aliases.parameter().is_some()
            && (1..=NODE_LIMIT_MAX).contains(&limit);
        if !is_plain {
            return Ok(None);
        }
        // Scanning a filtered subset is faster than waiting for the node to survey everything.
        let is_part = self.prefix.is_some() || self.predicate.is_some();
        let terms = [
            ("prefix", self.prefix.as_deref().map(composed)),
            ("predicate", self.predicate.as_deref().map(composed)),
            ("kind", self.kind.map(|kind| kind.as_str().to_owned())),
            ("limit", Some(limit.to_string())),
            ("wait_ms", (!is_part).then(|| "2000".to_owned())),
        ];
        let terms = terms.into_iter();
        let terms = Vec::from_iter(terms.filter_map(|(name, value)| Some((name, value?))));
        let (mut checked, mut setbacks) = (0, 0);
        while setbacks < SETBACKS_MAX {
            let reply = client.get("/v1/contested", &terms)?;
            if !reply.is_success() {
                break;
            }
            let ContestedList { result, meta } = understood(reply.taken()?)?;
            if meta.survey.complete || is_part {
                // Only a scan tells whether lost records concern these subjects.
                let is_whole = !(meta.survey.truncated || meta.page.may_be_incomplete);
                return Ok((meta.survey.complete && is_whole).then_some(result));
            }
            let before = std::mem::replace(&mut checked, meta.survey.questions_checked);
            setbacks += u32::from(checked <= before || meta.survey.passes > 0);
        }
        Ok(None)
    }

    /// Builds a page from the node's list, querying each question so that it ranks as in a scan.
    pub(super) fn page_of(
        sorted: ContestedResult,
        survey: &mut QuestionSurvey<'_>,
    ) -> Result<ContestedPage, CommandFailure> {
        let mut top = Vec::new();
        for listed in &sorted.questions {
            survey.turn_to(&listed.subject, &listed.predicate);
            while let Some(answers) = survey.page()? {
                top.extend(answers.into_iter().filter_map(ContestedQuestion::of));
            }
        }
        top.sort_by(|one, other| one.rank.cmp(&other.rank));
        let has_more = sorted.total > sorted.questions.len() as u64;
        let last = top.last().filter(|_| has_more);
        Ok(ContestedPage {
            cursor: last.map(|last| last.cursor(survey.as_of.clone())),
            count: sorted.total,
            top,
        })
    }
}
