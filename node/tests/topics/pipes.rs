//! Programs between topics.

use super::replicas::{ReplicaSet, lines};
use crate::support::town::wait;
use std::{
    fs,
    io::Write,
    process::Stdio,
    thread::sleep,
    time::{Duration, Instant},
};

/// Prints each line with the number of those before, which it keeps. It kills itself when told to.
const NUMBER: &str = r#"read -r key count <"$HAMLET_STATE"
    while read -r line; do
        if [ "$line" = "$HAMLET_MARKER" ]; then
            printf 'count\t%s\n' "$count" >>"$HAMLET_CHANGES"
            rm die 2>/dev/null && kill -9 $$
            echo "$line"
        else
            echo "$line ${count:=0}"
            count=$((count + 1))
        fi
    done"#;

fn count_once_through(kills: u64) {
    let mut net = ReplicaSet::new(4, &["in"]);
    fs::write(net.town.path("number"), NUMBER).unwrap();
    let pipe = |net: &ReplicaSet, peer| {
        net.town.start(
            "pipe",
            net.command(peer, "topic pipe in out --state kept --stay -- sh number"),
        )
    };
    let mut pipes = [0, 1].map(|peer| pipe(&net, peer));
    let mut command = net.command(2, "topic produce in --wait 90s");
    let mut producer = command
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    for kill in 0..kills {
        if kill % 3 == 0 {
            fs::write(net.town.path("die"), "").unwrap();
        }
        producer
            .stdin
            .as_ref()
            .unwrap()
            .write_all(lines(kill * 50..kill * 50 + 50).as_bytes())
            .unwrap();
        sleep(Duration::from_millis(kill * 37 % 300));
        let peer = kill as usize / 3 % 4;
        match kill % 3 {
            0 => wait("the program's death", || {
                (!net.town.path("die").exists()).then_some(())
            }),
            1 => pipes[peer % 2] = pipe(&net, peer % 2),
            _ => net.restart(peer),
        }
    }
    producer.stdin = None;
    assert!(producer.wait().unwrap().success());
    net.until(3, "topic consume out -o -1", |out| {
        out.starts_with(&format!("{} ", kills * 50 - 1))
    });
    let expected: String = (0..kills * 50)
        .map(|number| format!("{number} {number}\n"))
        .collect();
    assert!(net.ok(3, "topic consume out", "") == expected);
}

#[test]
fn each_record_counts_once_while_programs_pipes_and_nodes_are_killed() {
    count_once_through(15);
}

#[test]
#[ignore = "takes minutes"]
fn each_record_counts_once_through_200_kills() {
    count_once_through(200);
}

#[test]
fn a_program_that_fails_is_stopped_at_its_record() {
    let net = ReplicaSet::new(1, &["in"]);
    net.ok(0, "topic produce in", lines(0..40));
    for (name, failure, says) in [
        ("dies", "exit 3", "exit status: 3"),
        ("hangs", "sleep 60", "did not end"),
        ("babbles", "cat /dev/zero", "may have 1024000 bytes"),
    ] {
        fs::write(
            net.town.path(name),
            format!("while read -r line; do [ $line != 7 ] || {failure}; echo $line; done"),
        )
        .unwrap();
        let (code, _, log) = net.run(
            0,
            &format!("topic pipe in {name} --timeout 500ms -- sh {name}"),
            "",
        );
        assert!(
            code == 5 && log.contains("at offset 7 of in") && log.contains(says),
            "{log}"
        );
        assert_eq!(net.ok(0, &format!("topic consume {name}"), ""), lines(0..7));
    }
    net.ok(
        0,
        "topic pipe in dies --dead-letters dead --drain -- sh dies",
        "",
    );
    assert_eq!(
        net.ok(0, "topic consume dies", ""),
        lines(0..7) + &lines(8..40)
    );
    assert!(
        net.ok(0, "topic consume dead -f %v,%h", "")
            .starts_with("7,error=at offset 7")
    );
    net.fails(
        0,
        "topic pipe in out --skip -- false",
        "",
        5,
        "without any record",
    );
    net.fails(
        0,
        "topic pipe in out --skip -- ./nothing",
        "",
        1,
        "cannot be run",
    );
}

#[test]
fn a_flow_tells_how_it_does_and_where_a_record_came_from() {
    let net = ReplicaSet::new(1, &["in"]);
    let flow = "\u{feff}[last]\r\nfrom = 'twice'\r\nrun = 'cat'\r\nformat = 'lengths'\r\nprocesses = 2\r\n[twice]\r\nfrom = 'in'\r\nrun = 'sed p'";
    fs::write(net.town.path("flow.toml"), flow).unwrap();
    for numbers in [0..2, 2..5] {
        net.ok(0, "topic produce in", lines(numbers));
        net.ok(0, "flow run --drain", "");
    }
    assert_eq!(net.ok(0, "topic consume last -f %v", ""), "0011223344");
    assert_eq!(
        net.ok(0, "flow trace last 5", ""),
        "made from offsets 4 to 9 of twice\nmade from offsets 2 to 4 of in\n"
    );
    let running = net.town.start("flow", net.command(0, "flow run"));
    net.until(0, "flow show", |out| out.contains("twice → last"));
    running.stop();
    assert_eq!(
        net.ok(0, "topic produce last --cursor in:hand:0:0:3", "x"),
        "10\n"
    );
    net.fails(
        0,
        "topic produce last --cursor in:hand:3:0:5",
        "y",
        7,
        "stands at offset 3",
    );
}

#[test]
#[ignore = "prints figures"]
fn figures_of_a_pipe_and_its_standby() {
    let mut net = ReplicaSet::new(4, &["in"]);
    net.ok(
        0,
        "topic produce in",
        (0..1_000_000u64)
            .map(|number| {
                format!("{:020}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15)).repeat(5) + "\n"
            })
            .collect::<String>(),
    );
    let begun = Instant::now();
    net.ok(0, "topic pipe in out --drain -- cat", "");
    println!(
        "cat: {:.0} records of 100 bytes a second",
        1e6 / begun.elapsed().as_secs_f64()
    );
    let mut pipes = [0, 1].map(|peer| {
        Some(
            net.town
                .start("pipe", net.command(peer, "topic pipe in out -- cat")),
        )
    });
    let standby = wait("a standby", || {
        net.ok(2, "topic produce in", "a");
        (0..2).find(|peer| net.ok(*peer, "flow show", "").contains("stands by"))
    });
    let begun = Instant::now();
    (pipes[1 - standby], net.nodes[1 - standby]) = (None, None);
    net.ok(2, "topic produce in", "last");
    net.until(2, "topic consume out -o -1", |out| out == "last\n");
    println!("the standby goes on after {:.1?}", begun.elapsed());
}

#[test]
fn a_flow_from_windows_and_a_failed_pipeline_give_no_wrong_output() {
    let net = ReplicaSet::new(1, &["in"]);
    net.ok(0, "topic produce in", lines(0..10));
    let flow = |text: &str| fs::write(net.town.path("flow.toml"), text).unwrap();
    flow("[out]\r\nfrom = 'in'\r\nrun = \"\"\"\r\ngrep -v 9\r\n\"\"\"\r\n");
    net.ok(0, "flow run --drain", "");
    assert_eq!(net.ok(0, "topic consume out", ""), lines(0..9));

    flow("[sorted]\nfrom = 'in'\nrun = 'no-such-program | sort'");
    net.fails(0, "flow run --drain", "", 5, "exit status: 127");
    assert!(!net.ok(0, "topic show in", "").contains("sorted"));

    net.ok(0, "topic pipe in errors --drain -- grep ERROR", "");
    assert!(net.ok(0, "topic show in", "").contains("errors at 10"));
}

#[test]
fn an_outage_makes_a_pipe_wait_and_skip_nothing() {
    let net = ReplicaSet::new(1, &["in"]);
    let (away, program) = (
        net.town.path("away"),
        "while read -r line; do [ ! -e away ] || exit 1; echo $line; done",
    );
    fs::write(net.town.path("program"), program).unwrap();
    let pipe = net.town.start(
        "pipe",
        net.command(0, "topic pipe in out --skip -- sh program"),
    );
    // Before the program has taken any record, and afterwards.
    for round in 1..=2 {
        fs::write(&away, "").unwrap();
        net.ok(0, "topic produce in", lines(round * 10 - 10..round * 10));
        wait("pauses", || {
            (pipe.log().matches("trying again in 1s").count() as u64 == round).then_some(())
        });
        fs::remove_file(&away).unwrap();
        net.until(0, "topic consume out", |out| out == lines(0..round * 10));
    }
}

#[test]
fn a_pipe_says_when_its_input_has_expired_or_is_another_topic() {
    let net = ReplicaSet::new(1, &["in --keep 1kB", "again"]);
    net.ok(0, "topic produce in", lines(0..900));
    net.ok(0, "topic cursor in out 1", "");
    net.ok(0, "topic produce in", lines(900..1_800));
    net.until(0, "topic consume in -n 1", |out| out != "0\n");
    net.fails(
        0,
        "topic pipe in out -- cat",
        "",
        7,
        "hamlet topic cursor in",
    );

    net.ok(0, "topic produce again", lines(0..10));
    let mut pipe = net.town.start(
        "pipe",
        net.command(0, "topic pipe again copy --every 2s -- cat"),
    );
    net.until(0, "topic consume copy", |out| out == lines(0..10));
    net.ok(0, "topic delete again", "");
    net.ok(0, "topic create again", "");
    assert!(!pipe.wait().success());
}
