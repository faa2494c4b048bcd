//! `hamlet-lab` as people run it.

mod clocks;
mod engines;
mod figures;
mod forest;
mod graph;
mod grid;
mod lab;
mod learn;
mod limits;
mod manual;
mod outputs;
mod packets;
mod readme;
mod records;
mod reports;
mod research;
mod saved;
mod scenario;
mod sizes;
mod worlds;
