//! Terms, with whole peers: seeded schedules of faults, and a directed test for each rule.

mod adversary;
mod floods;
mod forgeries;
mod limits;
mod links;
mod mutants;
mod older;
mod oracle;
mod owner;
mod puppets;
mod schedules;
mod show;
mod stores;
