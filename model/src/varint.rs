//! Unsigned integers in LEB128: seven bits a byte, the lowest first.

/// Appends `number` to `bytes`.
#[inline]
pub fn push(bytes: &mut Vec<u8>, mut number: u64) {
    loop {
        let [low, ..] = number.to_le_bytes();
        number >>= 7;
        if number == 0 {
            return bytes.push(low);
        }
        bytes.push(low | 0x80);
    }
}

/// Takes a number from the start of `bytes`; `None` if it is cut off or too long.
#[inline]
pub fn take(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = bytes.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}

/// Appends a length to `bytes`.
#[inline]
pub fn push_length(bytes: &mut Vec<u8>, length: usize) {
    push(bytes, length as u64);
}

/// Takes a length from the start of `bytes`, like [`take`].
#[inline]
pub fn take_length(bytes: &mut &[u8]) -> Option<usize> {
    take(bytes)?.try_into().ok()
}
