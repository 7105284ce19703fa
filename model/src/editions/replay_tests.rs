//! Random histories of imports and undos give the table that replaying their files gives.
