//! How much one member can make the others order, store and send.

use crate::common::{
    One, cluster,
    in_time::{BOUND, proposal, two, welcomed},
};
use hamlet_consensus::{
    Allowance, Input, Message, Settings,
    command::Command,
    member::MemberSet,
    message::{Fetch, MAX_COMMANDS},
};
use std::{sync::Arc, time::Duration};

const BYZANTINE: u8 = 3;
const SECONDS: usize = 60;
const TICKS: usize = 4 * SECONDS;

/// A message full of commands, different every time.
fn junk(height: u64, to: u8, tick: usize) -> Message {
    let command = |number: usize| {
        let mut payload = vec![b'-'; 4000];
        payload[..17].copy_from_slice(format!("{to:01}{tick:08}{number:08}").as_bytes());
        Command {
            expires: height + 200,
            payload: payload.into(),
        }
    };
    Message::Commands((0..MAX_COMMANDS).map(command).collect())
}

/// The bytes that are ordered and forwarded while the Byzantine member sends each member different commands four times a
/// second, and does not propose.
fn flooded(intake: Allowance) -> (usize, usize) {
    let mut cluster = cluster(Settings {
        block_interval: Duration::from_millis(500),
        intake,
        ..Settings::default()
    });
    cluster.course.silent = MemberSet::one(BYZANTINE);
    for tick in 0..TICKS {
        for member in 0..BYZANTINE {
            let height = cluster.machine(member.into()).height();
            let message = Arc::new(junk(height, member, tick));
            cluster.input(
                member.into(),
                Input::Message {
                    from: BYZANTINE,
                    message,
                },
            );
        }
        let said = format!("<said {tick}>").into();
        cluster.input(tick % 3, Input::Submit(vec![said]));
        cluster.pass(Duration::from_millis(250));
        // Commands of some seconds ago are executed.
        let log = String::from_utf8_lossy(&cluster.machine(0).application().text);
        if let Some(before) = tick.checked_sub(20) {
            assert!(log.contains(&format!("<said {before}>")), "tick {tick}");
        }
    }
    (
        cluster.machine(0).application().text.len(),
        cluster.course.handed,
    )
}

#[test]
fn a_flood_by_one_member_costs_little_and_delays_nobody() {
    let intake = Settings::default().intake;
    let (ordered, handed) = flooded(intake);
    let (at_once, per_second) = (intake.at_once as usize, intake.per_second as usize);
    let brought = 3 * at_once + SECONDS * per_second;
    assert!(ordered <= brought, "{ordered} bytes were ordered");
    assert!(handed <= 3 * brought, "{handed} bytes were handed on");
    // Without the limit there is far more.
    let (ordered, _) = flooded(Allowance::ALL);
    assert!(ordered > 4 * brought, "{ordered} bytes were ordered");
}

/// How often the commands of one member go to all in a minute without a quorum. They are executed as soon as there is one.
fn broadcasts_without(silent: [u8; 2], submitter: usize) -> usize {
    let mut cluster = cluster(Settings::default());
    cluster.course.silent = MemberSet::one(silent[0]).union(MemberSet::one(silent[1]));
    let commands = (0..20).map(|number| vec![number; 100].into());
    cluster.input(submitter, Input::Submit(commands.collect()));
    cluster.pass(Duration::from_secs(SECONDS as u64));
    let broadcasts = cluster.course.handed / (3 * 20 * 100);

    cluster.course.silent = MemberSet::EMPTY;
    cluster.pass(Duration::from_secs(1));
    assert!(
        cluster
            .machines()
            .all(|it| it.application().text.len() >= 20 * 100)
    );
    broadcasts
}

#[test]
fn commands_are_seldom_repeated_in_a_view_that_is_given_up() {
    let broadcasts = broadcasts_without([0, 1], 2);
    assert!((2..SECONDS / 2).contains(&broadcasts), "{broadcasts}");
}

/// The leader is heard, so nobody gives up the view. The submitter causes 154 broadcasts, and the leader a tenth of that.
#[test]
fn members_repeat_few_commands_of_others() {
    let broadcasts = broadcasts_without([2, 3], 0);
    assert!(broadcasts < 175, "{broadcasts}");
}

/// A question of a few bytes is answered with up to 256 KiB.
#[test]
fn repeated_questions_for_the_log_get_few_answers() {
    let aid = Allowance {
        at_once: 2 << 20,
        per_second: 64 << 10,
    };
    let mut cluster = cluster(Settings {
        aid,
        ..Settings::default()
    });
    for number in 0..20u8 {
        cluster.input(0, Input::Submit(vec![vec![number; 10_000].into()]));
        cluster.pass(Duration::from_secs(1));
    }
    let message = Arc::new(Message::Fetch(Fetch {
        above: 0,
        block: None,
    }));
    cluster.course.told = 0;
    for _ in 0..SECONDS * 100 {
        let message = message.clone();
        cluster.input(
            0,
            Input::Message {
                from: BYZANTINE,
                message,
            },
        );
        cluster.pass(Duration::from_millis(10));
    }
    let most = aid.at_once as usize + SECONDS * aid.per_second as usize / 4;
    assert!(
        cluster.course.told > 1 << 20,
        "{} bytes were sent",
        cluster.course.told
    );
    assert!(
        cluster.course.told <= most + (256 << 10),
        "{} bytes were sent",
        cluster.course.told
    );
}

/// Under synchrony members answer proposals. One that is repeated again and again must not fill their queues.
#[test]
fn a_flood_of_proposals_is_not_a_flood_of_answers() {
    let mut member = welcomed(0, 5);
    let epoch = member.epoch.clone();
    let block = proposal(&epoch, &two(&epoch).0);
    let flood = |member: &mut One| {
        member.sent.clear();
        (0..1000).for_each(|_| member.hear(1, &block));
        let to = MemberSet::one(1);
        let answers = (member.sent.iter())
            .filter(|(by, message)| *by == to && matches!(message, Message::Status(_)));
        answers.count()
    };
    assert_eq!(flood(&mut member), 64);
    member.wait(BOUND / 4);
    assert_eq!(flood(&mut member), 16, "as many as time brought back");
}
