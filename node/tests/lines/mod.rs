//! Shows over access lines with delay, loss and limited rates, measured at the players.

#![cfg(target_os = "linux")]

mod emulator;
pub mod film;
pub mod line;
pub mod network;
mod player;
mod rivals;
mod score;
mod show;
mod shows;
mod simulated;
mod tab;
mod tcp;
