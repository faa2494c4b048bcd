//! The version and commit of Hamlet's programs.

/// A semantic version with the commit as its build metadata, such as `0.1.1+50a57a4c`. A development build has `dev` there.
pub const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "+", env!("HAMLET_COMMIT"));
