//! `hamlet-lab` as people run it.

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
mod research;
mod saved;
mod scenario;
mod sizes;
mod worlds;
