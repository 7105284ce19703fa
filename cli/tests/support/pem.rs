//! PEM encoding for test certificates and keys.

/// Encodes `bytes` as PEM without line wrapping, under a label such as `CERTIFICATE`.
pub(crate) fn pem(label: &str, bytes: &[u8]) -> String {
    const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut text = String::new();
    for three in bytes.chunks(3) {
        let padded = three.iter().chain([&0, &0]).take(3);
        let bits = padded.fold(0, |bits, byte| bits << 8 | usize::from(*byte));
        let digits = [18, 12, 6, 0].map(|shift| char::from(DIGITS[bits >> shift & 63]));
        text.extend(digits.iter().take(three.len() + 1));
        text += &"=".repeat(3 - three.len());
    }
    format!("-----BEGIN {label}-----\n{text}\n-----END {label}-----\n")
}
