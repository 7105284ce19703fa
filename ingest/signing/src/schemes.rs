//! Default tiers for claims, which the user can set for each subject scheme.
//!
//! A claim's subject says nothing about its source, so no scheme has a built-in tier.

use super::options::source_class;
use model::record::SourceClass;

/// The user's default tiers, by subject scheme.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct SchemeChoice {
    /// A scheme's tier: rfc=regulatory
    #[arg(long, value_name = "SCHEME=CLASS", value_parser = scheme_class, value_delimiter = ',')]
    #[arg(env = "STEMEDB_SCHEME_CLASSES", hide_env_values = true)]
    pub scheme_class: Vec<(String, SourceClass)>,
}

impl SchemeChoice {
    /// The default tier for a claim on `subject`: the user's choice for its scheme, else community.
    pub fn class_of(&self, subject: &str) -> SourceClass {
        let scheme = subject.split_once("://").map(|(scheme, _)| scheme);
        let of_scheme = self
            .scheme_class
            .iter()
            .find(|(known, _)| Some(known.as_str()) == scheme);
        of_scheme.map_or(SourceClass::Community, |(_, class)| *class)
    }
}

fn scheme_class(text: &str) -> Result<(String, SourceClass), String> {
    let (scheme, class) = text.split_once('=').ok_or("expected SCHEME=TIER")?;
    Ok((scheme.to_owned(), source_class(class)?))
}

#[test]
fn a_claim_that_names_no_class_is_the_communitys_unless_the_user_decided_for_its_scheme() {
    let own = SchemeChoice {
        scheme_class: vec![scheme_class("rfc=expert").unwrap()],
    };
    for (subject, schemes, class) in [
        (
            "rfc://7519/exp",
            &SchemeChoice::default(),
            SourceClass::Community,
        ),
        ("rfc://7519/exp", &own, SourceClass::Expert),
        ("geo://country/BO", &own, SourceClass::Community),
        (
            "Tesla_Inc",
            &SchemeChoice::default(),
            SourceClass::Community,
        ),
    ] {
        assert_eq!(schemes.class_of(subject), class, "{subject}");
    }
    assert!(
        scheme_class("rfc").is_err()
            && scheme_class("rfc=best").unwrap_err().contains("regulatory")
    );
}
