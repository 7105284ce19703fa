//! Tests vectors that name their model.

use super::{ALL, claim, found, id, words};
use crate::{ClaimIndex, ClaimText, TextValue, short_id};
use model::near::SimilarityQuery;
use model::record::{Authors, Embedding, ModelName, Subject, Vector};
use model::{AgentId, Timestamp};

#[test]
fn each_model_finds_its_own_vectors_and_lacks_the_others() {
    let folder = tempfile::tempdir().unwrap();
    let mut index = ClaimIndex::create(folder.path()).unwrap();
    let vector = Vector::new(&[1.0, 0.0]).unwrap();
    let second = ModelName::new("second").unwrap();
    let added = Embedding {
        authors: Authors::new(vec![AgentId([1; 32])]).unwrap(),
        timestamp: Timestamp::EPOCH,
        subject: Subject::new("both").unwrap(),
        target: id(3),
        model: second.clone(),
        vector: vector.clone(),
    };
    for (number, subject, model, embeddings) in [
        (1, "unnamed", None, vec![]),
        (2, "named", Some("first"), vec![]),
        (3, "both", Some("first"), vec![(id(9), added)]),
    ] {
        let claim = ClaimText {
            vector: vec![1.0, 0.0],
            model,
            embeddings,
            ..claim(number, subject, "p", TextValue::Boolean(true))
        };
        index.add(&claim).unwrap();
    }
    let finder = index.commit("").unwrap();
    for (model, expected) in [
        ("", "unnamed p"),
        ("first", "both p, named p"),
        ("second", "both p"),
        ("third", ""),
    ] {
        let mut search = words("");
        search.near = Some(SimilarityQuery::Vector {
            vector: vector.clone(),
            model: ModelName::new(model).ok(),
            similarity: 0,
        });
        assert_eq!(found(&finder, &search).join(", "), expected);
    }
    let mut search = words("");
    for (dimensions, lacking) in [(2, 2), (3, 3)] {
        let page = finder.unembedded(&search, &second, Some(dimensions), ALL, 9);
        assert_eq!(page.unwrap().len(), lacking);
    }
    for expected in [Some("named"), Some("unnamed"), None] {
        let page = finder.unembedded(&search, &second, None, ALL, 1).unwrap();
        assert_eq!(page.last().map(|it| it.question.subject.as_str()), expected);
        search.below = page.last().map(|it| it.rank);
    }
    assert_eq!(
        finder.embedded_by(&[id(9)]).unwrap()[0].short_id,
        short_id(&id(3))
    );
}
