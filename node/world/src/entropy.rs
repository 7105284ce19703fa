//! A node's source of randomness: the operating system in production, a seeded generator in a
//! simulation.

use std::fmt::Debug;
use std::io;

/// A source of random bytes that is suitable for cryptographic keys.
pub trait Entropy: Debug + Send + Sync + 'static {
    /// Fills `bytes` with random data.
    ///
    /// # Errors
    ///
    /// Fails if the operating system cannot provide random data.
    fn fill(&self, bytes: &mut [u8]) -> io::Result<()>;
}

/// The operating system's secure random number generator.
#[derive(Debug)]
pub struct SystemEntropy;

impl Entropy for SystemEntropy {
    fn fill(&self, bytes: &mut [u8]) -> io::Result<()> {
        getrandom::fill(bytes).map_err(io::Error::other)
    }
}
