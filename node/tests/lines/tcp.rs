//! A test host's TCP: its congestion control, and bulk transfers.

use crate::support::{
    hosts::Host,
    tools::tool,
    town::{Town, wait},
};
use serde_json::Value;
use std::process::Command;

/// Connections begin with this algorithm, whatever their socket or listener was set to. A program can choose another
/// once it is connected.
pub fn default_to(host: &Host, algorithm: &str) {
    change_routes(host, &format!("congctl {algorithm}"));
}

/// Connections use Cubic, and `TCP_CONGESTION` fails on them with `EPERM`.
pub fn allow_only_cubic(host: &Host) {
    change_routes(host, "congctl lock cubic");
}

/// A route takes any algorithm; a namespace's sysctl takes only those that the whole machine allows.
fn change_routes(host: &Host, option: &str) {
    for route in host.sh("ip route show").lines() {
        let route = route
            .split("congctl")
            .next()
            .unwrap()
            .replace("linkdown", "");
        host.sh(&format!("ip route change {route} {option}"));
    }
}

/// Sends as much as one connection can. Returns the goodput in Mbit/s, or the error of iperf3.
pub fn upload(from: &Host, to: &Host, algorithm: &str, seconds: u32) -> Result<f64, String> {
    let town = Town::at(0, 1);
    let mut server = Command::new(tool("iperf3"));
    server.arg("--server");
    let _server = town.start("iperf3", to.runs(server));
    wait_for_listener(to, 5201);
    let report = from.sh(&format!(
        "iperf3 --client {} --congestion {algorithm} --time {seconds} --json || true",
        to.outside
    ));
    let report: Value = serde_json::from_str(&report).unwrap();
    let rate = report["end"]["sum_received"]["bits_per_second"].as_f64();
    rate.map(|it| it / 1e6)
        .ok_or_else(|| report["error"].to_string())
}

pub fn wait_for_listener(host: &Host, port: u16) {
    wait(&format!("a listener on port {port}"), || {
        (!host.sh(&format!("ss -Hltn sport = {port}")).is_empty()).then_some(())
    });
}
