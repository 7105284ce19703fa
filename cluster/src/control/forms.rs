//! Serde forms of `model`'s values: plain numbers, bytes and words. That crate does not depend on
//! serde.

/// Serialises an agent id as 32 bytes.
pub(super) mod agent {
    use model::AgentId;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(in super::super) fn serialize<S: Serializer>(
        agent: &AgentId,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        agent.0.serialize(to)
    }

    pub(in super::super) fn deserialize<'a, D: Deserializer<'a>>(
        from: D,
    ) -> Result<AgentId, D::Error> {
        <[u8; 32]>::deserialize(from).map(AgentId)
    }
}

/// Serialises a stamp as one number.
pub(super) mod stamp {
    use model::Stamp;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(in super::super) fn serialize<S: Serializer>(
        stamp: &Stamp,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        stamp.to_bits().serialize(to)
    }

    pub(in super::super) fn deserialize<'a, D: Deserializer<'a>>(
        from: D,
    ) -> Result<Stamp, D::Error> {
        u64::deserialize(from).map(Stamp::from_bits)
    }
}

/// Serialises a tier as its number.
pub(super) mod tier {
    use model::record::SourceClass;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(in super::super) fn serialize<S: Serializer>(
        tier: &SourceClass,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        tier.number().serialize(to)
    }

    pub(in super::super) fn deserialize<'a, D: Deserializer<'a>>(
        from: D,
    ) -> Result<SourceClass, D::Error> {
        let number = u8::deserialize(from)?;
        let tier = SourceClass::ALL
            .iter()
            .copied()
            .find(|tier| tier.number() == number);
        tier.ok_or_else(|| D::Error::custom("unknown tier number"))
    }
}

/// Serialises a lens as the name that requests use.
pub(super) mod lens {
    use model::lens::Lens;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(in super::super) fn serialize<S: Serializer>(
        lens: &Lens,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        lens.as_str().serialize(to)
    }

    pub(in super::super) fn deserialize<'a, D: Deserializer<'a>>(
        from: D,
    ) -> Result<Lens, D::Error> {
        Lens::from_word(&String::deserialize(from)?).ok_or_else(|| D::Error::custom("not a lens"))
    }
}

/// Serialises a subject prefix as a string.
pub(super) mod prefix {
    use model::SubjectPrefix;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(in super::super) fn serialize<S: Serializer>(
        prefix: &SubjectPrefix,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        prefix.to_string().serialize(to)
    }

    pub(in super::super) fn deserialize<'a, D: Deserializer<'a>>(
        from: D,
    ) -> Result<SubjectPrefix, D::Error> {
        SubjectPrefix::parse(&String::deserialize(from)?)
            .ok_or_else(|| D::Error::custom("not a prefix"))
    }
}
