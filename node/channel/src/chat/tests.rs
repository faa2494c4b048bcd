use super::{history::LENGTH, room::Post, *};
use hamlet_overlay::base::{
    hash::Hash,
    identity::{Ed25519Signer, Signer},
};
use hamlet_tabs::stream::Stream;
use proptest::prelude::*;
use std::path::Path;
use tempfile::tempdir;

pub(crate) fn open(folder: &Path) -> (Room, watch::Sender<History>) {
    let (signer, history) = (
        Ed25519Signer::from_secret(&[1; 32]),
        watch::Sender::default(),
    );
    let source = (Stream::new(Hash([2; 32]), signer.id(), 16, 40), signer);
    let (path, diagnoses) = (folder.join("chat.json"), Default::default());
    let mut room = Room::open(path, source, history.clone(), &diagnoses);
    room.set_open(true);
    (room, history)
}

/// Posts at this time, with this token and from this host.
fn post(room: &mut Room, ms: u64, token: u64, host: u8) -> Result<(), Refusal> {
    let post = Post {
        token: token.to_string(),
        name: "Ann".into(),
        text: "x".repeat(27),
    };
    room.post(ms, "", &post, Some([192, 0, 2, host].into()))
}

#[test]
fn names_and_texts_are_visible_lines_and_none_is_the_streamers() {
    let folder = tempdir().unwrap();
    for (name, text, expected) in [
        (" Ann\n", "<b>a\r\n\u{202e}b 👩‍💻", Ok("Ann: <b>a b 👩‍💻")),
        ("\u{3164}", "a", Err(Refusal::Name)),
        (&"ü".repeat(25), "a", Err(Refusal::Name)),
        ("[night\u{200b}OWL]", "a", Err(Refusal::Reserved)),
        ("Ann", &"ü".repeat(301), Err(Refusal::Text)),
    ] {
        let (mut room, history) = open(folder.path());
        let post = Post {
            token: String::new(),
            name: name.into(),
            text: text.into(),
        };
        let shown = room
            .post(1, "Night Owl", &post, None)
            .map(|()| history.borrow().messages[&1].clone());
        assert_eq!(
            shown.map(|it| format!("{}: {}", it.name, it.text)),
            expected.map(String::from)
        );
    }
}

#[test]
fn a_flood_of_a_minute_is_limited_by_token_by_address_and_in_total() {
    for (slow_s, tokens, hosts, expected) in [
        (0, 1, 200, 60),
        (0, 6000, 1, 63),
        (30, 6000, 1, 5),
        (0, 6000, 200, 944),
    ] {
        let folder = tempdir().unwrap();
        let (mut room, history) = open(folder.path());
        room.moderate(0, "", Moderation::SlowS(slow_s)).unwrap();
        let taken = (0..6000)
            .filter(|it| post(&mut room, 10 * it, it % tokens, (it % hosts) as u8).is_ok());
        assert_eq!(taken.count(), expected);
        assert_eq!(history.borrow().messages.len(), expected.min(LENGTH));
    }
}

#[test]
fn a_mute_ends_and_a_ban_outlasts_a_restart_a_new_token_or_a_new_address() {
    let folder = tempdir().unwrap();
    let (mut room, history) = open(folder.path());
    for (ms, author) in [(1, 1), (2, 2), (2000, 1)] {
        post(&mut room, ms, author.into(), author).unwrap();
    }
    room.moderate(3000, "", Moderation::Ban(1)).unwrap();
    room.moderate(3000, "", Moderation::Mute(2)).unwrap();
    assert_eq!(history.borrow().cursor(), [2].into());
    room.saver().unwrap()().unwrap();
    let (mut room, _) = open(folder.path());
    assert_eq!(post(&mut room, 4000, 2, 2), Err(Refusal::Muted(10)));
    let later = [(2, 2), (1, 9), (9, 1)].map(|(token, host)| post(&mut room, 603_000, token, host));
    assert_eq!(later, [Ok(()), Err(Refusal::Banned), Err(Refusal::Banned)]);
    room.moderate(603_000, "", Moderation::Unban(1)).unwrap();
    assert_eq!(post(&mut room, 603_000, 1, 1), Ok(()));
}

#[test]
fn a_mute_and_a_ban_for_a_browser_never_hold_for_its_address() {
    let folder = tempdir().unwrap();
    let (mut room, _) = open(folder.path());
    post(&mut room, 1, 1, 1).unwrap();
    for (ms, token, step) in [
        (2000, 2, Moderation::MuteBrowser(1)),
        (4000, 3, Moderation::BanBrowser(1)),
        (6000, 4, Moderation::MuteBrowser(1)),
    ] {
        room.moderate(ms, "", step).unwrap();
        assert!(post(&mut room, ms, 1, 1).is_err());
        assert_eq!(post(&mut room, ms, token, 1), Ok(()));
    }
}

#[test]
fn a_ban_removes_only_its_authors_messages_and_can_spare_the_others_at_the_address() {
    let folder = tempdir().unwrap();
    let (mut room, history) = open(folder.path());
    for (ms, token, host) in [(1, 1, 1), (2, 2, 1), (3, 3, 2), (1500, 2, 1)] {
        post(&mut room, ms, token, host).unwrap();
    }
    let others = |readers| Vec::from_iter(room.neighbours([2, 3].into_iter(), |_| readers));
    assert_eq!(
        [others(1), others(30)],
        [vec![(2, 1), (3, 0)], vec![(2, 29), (3, 29)]]
    );
    room.moderate(2000, "", Moderation::Ban(2)).unwrap();
    assert_eq!(history.borrow().cursor(), [1, 3].into());
    assert_eq!(room.bans(2000, |_| 0)[0]["others"], 1);
    assert_eq!(post(&mut room, 3000, 1, 1), Err(Refusal::Banned));
    room.moderate(3000, "", Moderation::Spare(2)).unwrap();
    let later = [1, 2].map(|token| post(&mut room, 4000, token, 1));
    assert_eq!(later, [Ok(()), Err(Refusal::Banned)]);
}

#[test]
fn a_sanction_never_replaces_a_longer_or_a_wider_one() {
    use {Moderation::*, Refusal::*};
    let folder = tempdir().unwrap();
    // What the author and a neighbour are told at once, and the author an hour later.
    for (steps, expected) in [
        (vec![Ban(1), Mute(1)], [Banned, Banned, Banned]),
        (vec![Mute(1), Ban(1)], [Banned, Banned, Banned]),
        (vec![Ban(1), Mute(2000)], [Banned, Banned, Banned]),
        (vec![Ban(1), Spare(1), Mute(1)], [Banned, Muted(10), Banned]),
    ] {
        let (mut room, _) = open(folder.path());
        for ms in [1, 2000] {
            post(&mut room, ms, 1, 1).unwrap();
        }
        for step in steps {
            room.moderate(3000, "", step).unwrap();
        }
        let told = [(4000, 1), (4000, 2), (3_600_000, 1)];
        let told = told.map(|(ms, token)| post(&mut room, ms, token, 1));
        assert_eq!(told, expected.map(Err));
    }
}

#[test]
fn an_address_uses_free_places_of_readers_and_yields_them_first() {
    let readers = Chats::default().readers;
    let fill = |from| {
        (0..999)
            .filter_map(|_| readers.admit(from, 100))
            .collect::<Vec<_>>()
    };
    for _ in 0..2 {
        let all = [
            Some([192, 0, 2, 1].into()),
            Some([192, 0, 2, 2].into()),
            None,
        ]
        .map(fill);
        assert_eq!(all.each_ref().map(Vec::len), [200, 50, 103]);
        let kept = all
            .each_ref()
            .map(|all| all.iter().filter(|it| it.has_place()).count());
        assert_eq!(kept, [51, 50, 103]);
    }
}

#[test]
fn beyond_the_budget_slow_mode_starts_says_so_and_ends() {
    let folder = tempdir().unwrap();
    let (mut room, history) = open(folder.path());
    let slow_s = || history.borrow().rules.as_ref().unwrap().slow_s;
    room.limit(0, Some(200));
    assert_eq!((post(&mut room, 0, 0, 0), slow_s()), (Ok(()), 0));
    // A message costs 200 bytes.
    let taken = (1..6000).filter(|it| post(&mut room, 10 * it, *it, *it as u8).is_ok());
    assert_eq!((taken.count(), slow_s()), (61, 10));
    room.limit(120_000, None);
    assert_eq!(slow_s(), 0);
}

#[test]
fn a_released_ban_of_an_ipv6_subnet_holds_for_its_home() {
    let folder = tempdir().unwrap();
    let file = r#"{"bans":{"1":{"author":{"name":"Ann","keys":[{"address":"2001:db8:0:7::"}]},"until_unix_ms":null}}}"#;
    std::fs::write(folder.path().join("chat.json"), file).unwrap();
    let post = Post {
        token: String::new(),
        name: "Bob".into(),
        text: "a".into(),
    };
    let from = hamlet_http::visitor::Visitor::at("2001:db8:0:9::1".parse().unwrap());
    assert_eq!(
        open(folder.path()).0.post(1, "", &post, Some(from.0)),
        Err(Refusal::Banned)
    );
}

proptest! {
    #[test]
    fn a_copy_catches_up_whatever_updates_are_lost(steps in prop::collection::vec((0..300_u64, any::<bool>()), 0..300)) {
        let folder = tempdir().unwrap();
        let ((mut room, history), mut copy, mut cursor) = (open(folder.path()), History::default(), Cursor::new());
        for (second, (deleted, arrives)) in (1..).zip(steps) {
            post(&mut room, 1000 * second, 0, 0).unwrap();
            room.moderate(0, "", Moderation::Delete(1000 * deleted)).unwrap();
            let update = history.borrow().update(&mut cursor);
            if arrives {
                copy.apply(update);
            }
        }
        copy.apply(history.borrow().update(&mut copy.cursor()));
        prop_assert_eq!(&copy, &*history.borrow());
    }
}
