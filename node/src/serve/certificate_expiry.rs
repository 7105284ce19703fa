//! Parses the expiry of an X.509 certificate (RFC 5280, section 4.1), which rustls does not expose.

use yasna::tags::TAG_UTCTIME;
use yasna::{ASN1Result, BERReader, Tag};

/// The `notAfter` of a certificate in DER, in seconds since the Unix epoch.
pub(super) fn expiry_s(certificate: &[u8]) -> Option<i64> {
    let signed = fields(certificate)?.into_iter().next()?;
    let signed = fields(&signed)?;
    let has_version = yasna::parse_der(signed.first()?, |field| field.read_tagged_der());
    let has_version = has_version.ok()?.tag() == Tag::context(0);
    // Serial number, algorithm and issuer come before the validity.
    let validity = fields(signed.get(3 + usize::from(has_version))?)?;
    yasna::parse_der(validity.get(1)?, time).ok()
}

/// The fields of a sequence, each in DER.
fn fields(sequence: &[u8]) -> Option<Vec<Vec<u8>>> {
    let read = yasna::parse_der(sequence, |all| {
        all.collect_sequence_of(|one| one.read_der())
    });
    read.ok()
}

fn time(field: BERReader<'_, '_>) -> ASN1Result<i64> {
    Ok(match field.lookahead_tag()? {
        TAG_UTCTIME => field.read_utctime()?.datetime().unix_timestamp(),
        _ => field.read_generalized_time()?.datetime().unix_timestamp(),
    })
}

#[test]
fn the_expiry_is_read_in_both_forms_of_time() {
    let key = rcgen::KeyPair::generate().unwrap();
    for (year, seconds) in [(2030, 1_893_456_000), (2050, 2_524_608_000)] {
        let mut terms = rcgen::CertificateParams::default();
        terms.not_after = rcgen::date_time_ymd(year, 1, 1);
        let certificate = terms.self_signed(&key).unwrap();
        assert_eq!(expiry_s(certificate.der()), Some(seconds));
        assert_eq!(expiry_s(&certificate.der()[..99]), None);
    }
}
