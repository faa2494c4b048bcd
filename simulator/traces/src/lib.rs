//! Measurements of real networks: [`Availability`] traces and matrices of [`Pings`]. This crate parses text, and does no IO.
//!
//! Both are tables whose cells are separated by commas, semicolons, tabs, bars or spaces. What a parser had to assume is listed in
//! `warnings`, which the caller has to show.

mod availability;
mod date;
mod layout;
mod pings;
mod table;

pub use availability::{Availability, Session};
pub use pings::{MAX_HOSTS, Pings};
pub use table::Error;
