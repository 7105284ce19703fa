//! The meanings of column names, for columns whose values alone do not show their kind.

/// The meaning of a common English column name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum HeaderMeaning {
    Latitude,
    Longitude,
    GivenName,
    FullName,
    BirthDate,
    /// A way to reach somebody, which the members of a household may share.
    Contact,
    /// Where or when the source got its data. It says nothing about the row's thing.
    Provenance,
    /// An id, which each source may assign for itself.
    Id,
    #[default]
    Unknown,
}

impl HeaderMeaning {
    /// Reads a column's name, which is given as words in lower case.
    pub(crate) fn of(words: &[&str]) -> Self {
        match words.concat().as_str() {
            "lat" | "latitude" => Self::Latitude,
            "lon" | "lng" | "long" | "longitude" => Self::Longitude,
            "first" | "firstname" | "fname" | "given" | "givenname" | "forename" => Self::GivenName,
            "name" | "fullname" => Self::FullName,
            "born" | "dob" | "birthdate" | "birthday" | "dateofbirth" => Self::BirthDate,
            _ => (words.iter().find_map(|it| Self::of_word(it))).unwrap_or_default(),
        }
    }

    fn of_word(word: &str) -> Option<Self> {
        match word {
            "phone" | "telephone" | "tel" | "fax" | "zip" | "postcode" => Some(Self::Contact),
            "source" | "src" | "provider" | "dataset" | "system" | "file" | "license"
            | "licence" | "edition" | "snapshot" | "updated" | "retrieved" | "exported" => {
                Some(Self::Provenance)
            }
            "id" | "key" | "no" | "nr" | "number" | "ref" | "sku" | "url" | "uuid" => {
                Some(Self::Id)
            }
            _ => None,
        }
    }
}
