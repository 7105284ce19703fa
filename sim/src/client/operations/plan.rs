//! Draws the operations of a run: imports of the shops of one town after another, and curation.
//!
//! A registry publishes three editions for each town. The second closes most shops, and the third
//! opens them again, so a replica that missed the second finds the third unchanged. No
//! later import touches the town, and so none repairs a wrong cell. Sometimes the first two
//! editions are undone, whose claims the third may keep; or a fourth is imported and undone.
//!
//! A survey disputes one shop under another name, which an alias joins. It is dated between the
//! second and the third edition: unless a rule prefers it, it loses only if a later date counts.

use super::UserOperation;
use super::import::ImportedFile;
use crate::chance::SimRng;
use crate::client::SigningAuthor;
use crate::world::EPOCH_MS;
use model::record::{
    Alias, Authors, Brief, Import, OpaqueKind as _, Predicate, PredicateAlias, PredicateRule,
    Retraction, RuleTerms, Subject, SubjectPair,
};
use model::{Assertion, InputRefusal, RecordBody, Timestamp};
use std::collections::VecDeque;
use std::sync::Arc;

/// The prefix of all imported subjects.
pub const SHOPS_PREFIX: &str = "shop://";
/// Number of shops in a town. The survey disputes the first.
const SHOPS: usize = 3;
/// A town's first edition comes this many rounds before its others, so that a replica that fell
/// behind some seconds ago has the first edition alone.
const ROUNDS_AHEAD: u64 = 2;
const DAY_MS: u64 = 86_400_000;
/// The predicate that the registry uses.
const STATE: &str = "state";

/// An endless plan of operations, in rounds.
#[derive(Debug)]
pub(super) struct OperationPlan {
    chance: SimRng,
    round: u64,
    /// The number of imports drawn so far.
    imports: u64,
    /// The first editions of the towns that have no others yet, the oldest first.
    first_editions: VecDeque<Arc<ImportedFile>>,
    registry: SigningAuthor,
    survey: SigningAuthor,
    steward: SigningAuthor,
}

impl OperationPlan {
    pub(super) fn new(chance: SimRng) -> Self {
        Self {
            chance,
            round: 0,
            imports: 0,
            first_editions: VecDeque::new(),
            registry: SigningAuthor::numbered(1_000),
            survey: SigningAuthor::numbered(1_001),
            steward: SigningAuthor::steward(),
        }
    }

    /// Draws the first edition of a new town, and all other operations on an earlier town.
    #[expect(clippy::expect_used, reason = "the plan makes up all names and times")]
    pub(super) fn next_round(&mut self) -> Vec<UserOperation> {
        let now = Timestamp::from_ms(EPOCH_MS).expect("a time of this century");
        let operations = self.draw(now).expect("valid records");
        self.round += 1;
        operations
    }

    fn draw(&mut self, now: Timestamp) -> Result<Vec<UserOperation>, InputRefusal> {
        let first = self.edition(self.round, 5, "open")?;
        self.first_editions.push_back(Arc::clone(&first));
        let mut operations = vec![UserOperation::Import(first)];
        if let Some(town) = self.round.checked_sub(ROUNDS_AHEAD) {
            // Imports are drawn in the order in which they run, since that gives their sequences.
            if self.one_in(4) {
                operations.extend(self.dispute(town, now)?);
                operations.extend(self.later_editions(town)?);
            } else {
                operations.extend(self.later_editions(town)?);
                operations.extend(self.dispute(town, now)?);
            }
        }
        Ok(operations)
    }

    /// The second and third edition of a town, and sometimes undos that leave the third in force.
    fn later_editions(&mut self, town: u64) -> Result<Vec<UserOperation>, InputRefusal> {
        let first = self.first_editions.pop_front();
        let second = self.edition(town, 4, "closed")?;
        let mut operations = vec![
            UserOperation::Import(Arc::clone(&second)),
            UserOperation::Import(self.edition(town, 2, "open")?),
        ];
        if self.one_in(4) {
            operations.extend(first.into_iter().chain([second]).map(UserOperation::Undo));
        } else if self.one_in(3) {
            let fourth = self.edition(town, 1, "closed")?;
            operations.push(UserOperation::Import(Arc::clone(&fourth)));
            operations.push(UserOperation::Undo(fourth));
        }
        Ok(operations)
    }

    /// An edition of the registry, in which most shops have the state `usual`.
    fn edition(
        &mut self,
        town: u64,
        age_days: u64,
        usual: &str,
    ) -> Result<Arc<ImportedFile>, InputRefusal> {
        let prefix = format!("{SHOPS_PREFIX}{town}/registry/");
        let date_ms = EPOCH_MS - age_days * DAY_MS;
        let mut claims = Vec::new();
        for shop in 0..SHOPS {
            let state = if self.one_in(3) { "open" } else { usual };
            claims.push(self.registry.assertion(
                &format!("{prefix}{shop}"),
                STATE,
                state,
                date_ms,
            )?);
        }
        self.file(self.registry.clone(), town, &prefix, claims)
    }

    /// Numbers the next import. Each town is a table of its own; `claims` must not be empty.
    fn file(
        &mut self,
        source: SigningAuthor,
        town: u64,
        prefix: &str,
        claims: Vec<Assertion>,
    ) -> Result<Arc<ImportedFile>, InputRefusal> {
        self.imports += 1;
        let date = claims.first().map_or(Timestamp::EPOCH, |it| it.timestamp);
        let import = Import {
            authors: Authors::new(vec![source.agent()])?,
            timestamp: date,
            sequence: self.imports,
            name: Brief::new(format!("shops-{}", self.imports))?,
            file: Brief::new(format!("town-{town}"))?,
            input: None,
        };
        Ok(Arc::new(ImportedFile {
            source,
            prefix: Subject::new(prefix)?,
            import,
            date,
            claims,
        }))
    }

    /// The import of the survey, its aliases, and sometimes a rule or the retraction of an alias.
    fn dispute(
        &mut self,
        town: u64,
        timestamp: Timestamp,
    ) -> Result<Vec<UserOperation>, InputRefusal> {
        let prefix = format!("{SHOPS_PREFIX}{town}/survey/");
        let column = match self.one_in(4) {
            true => format!("status_{town}"),
            false => STATE.to_owned(),
        };
        let claim = self.survey.assertion(
            &format!("{prefix}0"),
            &column,
            "moved",
            EPOCH_MS - 3 * DAY_MS,
        )?;
        let shop = Subject::new(format!("{SHOPS_PREFIX}{town}/registry/0"))?;
        let authors = Authors::new(vec![self.steward.agent()])?;
        let alias = Alias {
            authors: authors.clone(),
            timestamp,
            pair: SubjectPair::new(claim.subject.clone(), shop.clone())?,
        };
        let alias = Arc::new(self.steward.sign(alias.into()));
        let mut operations = vec![
            UserOperation::Import(self.file(self.survey.clone(), town, &prefix, vec![claim])?),
            UserOperation::Curate(Arc::clone(&alias)),
        ];
        if column != STATE {
            let column_alias = PredicateAlias {
                authors: authors.clone(),
                timestamp,
                from: Predicate::new(column)?,
                to: Predicate::new(STATE)?,
            };
            operations.push(self.curate(column_alias.into_opaque()));
        }
        if town.is_multiple_of(2) {
            let rule = PredicateRule {
                authors,
                timestamp,
                predicate: Predicate::new(STATE)?,
                prefix: Some(shop),
                terms: RuleTerms {
                    sources: vec![self.survey.agent()],
                    is_strict: self.one_in(2),
                    ..RuleTerms::default()
                },
            };
            operations.push(self.curate(rule.into_opaque()));
        } else if self.one_in(3) {
            operations.push(self.curate(Retraction {
                authors,
                timestamp,
                target: alias.id(),
                scope: None::<Subject>.into(),
                reason: Brief::new("another shop")?,
            }));
        }
        Ok(operations)
    }

    fn curate(&self, body: impl Into<RecordBody>) -> UserOperation {
        UserOperation::Curate(Arc::new(self.steward.sign(body.into())))
    }

    fn one_in(&mut self, cases: u64) -> bool {
        self.chance.below(cases) == 0
    }
}
