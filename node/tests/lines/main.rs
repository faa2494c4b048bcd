//! Shows over access lines with delay, loss and limited rates, measured at the players.
//!
//! `HAMLET_PROGRAM` names another `hamlet` to run, such as a release build. `--nocapture` shows the figures.

#![cfg(target_os = "linux")]

mod emulator;
mod film;
#[allow(dead_code)] // The tests of `audience` use the rest.
#[path = "../audience/hosts.rs"]
mod hosts;
mod line;
#[allow(dead_code)] // The tests of `links` use the rest.
#[path = "../links/channel/live.rs"]
mod live;
mod network;
mod player;
mod rivals;
mod score;
mod show;
mod shows;
mod simulated;
mod tab;
mod tcp;
#[path = "../tools/mod.rs"]
mod tools;
#[path = "../town/mod.rs"]
mod town;
#[allow(dead_code)] // The tests of `links` use the rest.
#[path = "../links/viewer.rs"]
mod viewer;
mod wall_clock;
