//! Disk space comes back, and damage is repaired.

use super::replicas::{ReplicaSet, ballast, lines};
use crate::support::{tools::unshare, town::wait};
use std::{fs, os::unix::fs::MetadataExt};

fn megabytes(net: &ReplicaSet) -> u64 {
    net.file(0).metadata().unwrap().blocks() * 512 / 1_000_000
}

#[test]
fn space_comes_back_after_deletion_and_expiry() {
    let net = ReplicaSet::new(1, &["small", "large", "short --keep 6s"]);
    let (small, large) = (ballast(1_000), ballast(24_000));
    net.ok(0, "topic produce small", &small);
    for topic in ["large", "short"] {
        net.ok(0, &format!("topic produce {topic}"), &large);
        assert!(megabytes(&net) > 20);
        if topic == "large" {
            net.ok(0, "topic delete large", "");
        }
        wait("the file to shrink", || {
            assert!(net.ok(0, "topic consume small", "") == small);
            (megabytes(&net) < 6).then_some(())
        });
    }
}

#[test]
fn a_cold_key_does_not_keep_the_replaced_values_around_it() {
    let net = ReplicaSet::new(1, &["table --table"]);
    let values = ballast(24_000);
    let key = |line: usize| match line % 50 {
        0 => format!("cold-{line:05}"),
        _ => "hot".to_owned(),
    };
    let lines = values.lines().enumerate();
    let lines: Vec<String> = lines
        .map(|(line, value)| format!("{}\t{value}\n", key(line)))
        .collect();
    net.ok(0, "topic produce table --format keyed", lines.concat());
    wait("the file to shrink", || (megabytes(&net) < 8).then_some(()));
    let newest: String = lines
        .iter()
        .step_by(50)
        .chain(lines.last())
        .cloned()
        .collect();
    assert!(net.ok(0, r"topic get table -f %k\t%v\n", "") == newest);
}

#[test]
fn a_damaged_batch_is_logged_and_fetched_again() {
    let mut net = ReplicaSet::new(4, &["log", "table --table"]);
    let records = ballast(300);
    for topic in ["log", "table"] {
        net.ok(0, &format!("topic produce {topic}"), &records);
        net.until(3, &format!("topic consume {topic}"), |out| out == records);
    }
    net.nodes[3].take().unwrap().stop();
    let mut file = fs::read(net.file(3)).unwrap();
    let known = &records.as_bytes()[150_200..150_220];
    let places: Vec<usize> = (0..file.len())
        .filter(|at| file[*at..].starts_with(known))
        .collect();
    assert!(places.len() >= 2);
    places.into_iter().for_each(|at| file[at] ^= 1);
    fs::write(net.file(3), file).unwrap();

    net.restart(3);
    for topic in ["log", "table"] {
        assert!(net.ok(3, &format!("topic consume {topic}"), "") == records);
        net.nodes[3]
            .as_ref()
            .unwrap()
            .logs(&format!("of {topic} are damaged"));
    }
}

#[test]
#[ignore = "needs root"]
#[cfg(target_os = "linux")]
fn a_disk_that_fills_up_is_read_and_recovers_by_expiry() {
    let mut net = ReplicaSet::new(1, &["kept", "short --keep 8s"]);
    net.ok(0, "topic produce kept", lines(0..10));
    net.nodes[0].take().unwrap().stop();
    // Only the file of topics lies on the small disk, in a mount namespace that ends with the node.
    let (file, disk) = (net.file(0), net.town.path("disk"));
    fs::create_dir(&disk).unwrap();

    let script = r#"mount -t tmpfs -o size=48m tmpfs "$1" && cp "$2" "$1/file" && mount --bind "$1/file" "$2" && shift 2 && exec "$@""#;
    let (node, mut command) = (net.town.on(0, &["node"]), unshare("--mount"));
    command
        .args(["sh", "-c", script, "sh"])
        .args([&disk, &file]);
    command
        .arg(node.get_program())
        .args(node.get_args())
        .env("HAMLET_NO_UPNP", "1");
    let node = net.town.start("small", command);
    net.writable(0);

    let records = ballast(4_000);
    let refusal = wait("a full disk", || {
        Some(net.run(0, "topic produce short --wait 0s", &records)).filter(|ended| ended.0 != 0)
    });
    assert!(refusal.2.contains("the disk is full"), "{}", refusal.2);
    assert_eq!(net.ok(0, "topic consume kept", ""), lines(0..10));
    node.logs("has room for records again");
    assert_eq!(net.ok(0, "topic produce kept", "10"), "10\n");
}
