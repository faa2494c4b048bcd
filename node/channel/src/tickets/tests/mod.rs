pub(crate) mod pair;

use super::{notices::Notice, *};
use hamlet_tabs::control::Plan;
use tempfile::TempDir;

/// The tickets of a node; that of number 0 is the source.
fn node(folder: &TempDir, number: u8, viewers: Option<u16>) -> Tickets {
    let signer = |number| Ed25519Signer::from_secret(&[number; 32]);
    let setup = Setup {
        path: folder.path().join(number.to_string()),
        network: Hash([1; 32]),
        publishers: vec![Publisher {
            stream: signer(0).id(),
            max_bits_per_s: 1_000,
        }],
        signer: signer(number),
        site: format!("http://{number}.example").parse().ok(),
        room: Room {
            viewers,
            bits_per_s: None,
        },
    };
    Tickets::open(setup).unwrap()
}

/// Three nodes, each of which has heard of the others' offers.
fn nodes(folder: &TempDir) -> [Tickets; 3] {
    let nodes = [(0, 5), (1, 9), (2, 2)]
        .map(|(number, viewer_limit)| node(folder, number, Some(viewer_limit)));
    for node in &nodes {
        let others = nodes.iter().filter(|other| other.me() != node.me());
        let offers = others.map(|other| (other.me(), other.offer_to(nodes[0].me()).unwrap()));
        node.state().offers.extend(offers);
    }
    nodes
}

fn wanted(viewers: Option<u16>) -> Wanted {
    Wanted {
        stream: 0,
        viewers,
        lasts: Duration::from_secs(3600),
        site: None,
        with: None,
    }
}

#[test]
fn only_the_source_sends_viewers_to_others() {
    let folder = TempDir::new().unwrap();
    let [source, one, two] = nodes(&folder);
    let viewer_limit = |node: &Tickets, wanted| {
        let hosts = node.write(wanted).ok()?.terms.hosts;
        Some(
            hosts
                .iter()
                .map(|host| host.viewer_limit)
                .collect::<Vec<_>>(),
        )
    };
    assert_eq!(viewer_limit(&source, wanted(None)), Some(vec![5, 9, 2]));
    assert_eq!(viewer_limit(&source, wanted(Some(10))), Some(vec![4, 4, 2]));
    assert_eq!(viewer_limit(&source, wanted(Some(17))), None);
    assert_eq!(viewer_limit(&one, wanted(None)), Some(vec![9]));
    let (site, with) = ("https://0.example".parse().ok(), Some(vec![two.me()]));
    assert_eq!(
        viewer_limit(
            &source,
            Wanted {
                site,
                ..wanted(None)
            }
        ),
        Some(vec![5])
    );
    assert_eq!(
        viewer_limit(
            &source,
            Wanted {
                with,
                ..wanted(None)
            }
        ),
        Some(vec![5, 2])
    );

    let ticket = source.write(wanted(None)).unwrap();
    assert_eq!(two.check(&ticket.to_string()), Ok(ticket.clone()));
    for other in [node(&folder, 2, None), node(&folder, 3, Some(9))] {
        assert_eq!(other.check(&ticket.to_string()), Err(Refusal::Foreign));
    }
    let mut terms = ticket.terms;
    terms.hosts.swap(0, 1);
    let forged = Ticket::sign(one.setup.network, &one.setup.signer, terms);
    assert_eq!(two.check(&forged.to_string()), Err(Refusal::Foreign));
}

#[test]
fn only_its_writer_revokes_a_ticket_and_it_stays_so() {
    let folder = TempDir::new().unwrap();
    let [source, one, two] = nodes(&folder);
    let ticket = source.write(wanted(None)).unwrap();
    let mut forged = Notice::new(ticket.clone());
    forged.sign(two.setup.network, &two.setup.signer);
    assert!(two.revoke(&ticket).is_err() && one.hear(&forged).is_none());
    assert!(one.check(&ticket.to_string()).is_ok());

    source.revoke(&ticket).and_then(|()| source.save()).unwrap();
    let (confirmed, _) = one.hear(&source.notice(ticket.name()).unwrap()).unwrap();
    one.save().unwrap();
    assert!(source.hear(&confirmed).unwrap().1 && !source.hear(&confirmed).unwrap().1);
    // More than fit the files of keys and tokens.
    for _ in 0..300 {
        source.revoke(&source.write(wanted(None)).unwrap()).unwrap();
    }
    // A wrong clock deletes no notice.
    CLOCK_ERROR_S.set(86_400);
    let last = source.write(wanted(None)).unwrap();
    source.revoke(&last).and_then(|()| source.save()).unwrap();
    CLOCK_ERROR_S.set(0);
    for restarted in [0, 1].map(|number| node(&folder, number, Some(5))) {
        assert_eq!(restarted.check(&ticket.to_string()), Err(Refusal::Revoked));
        assert_eq!(restarted.unconfirmed(&ticket), ["http://2.example"]);
    }
}

#[test]
fn players_get_what_tabs_and_peers_leave_and_tabs_are_left_to_the_hub() {
    let folder = TempDir::new().unwrap();
    let mut source = node(&folder, 0, Some(1000));
    source.setup.room.bits_per_s = Some(5_000);
    let [players, tabs] =
        [false, true].map(|relays| source.write_for(wanted(None), relays).unwrap());
    assert_eq!(
        [&players, &tabs].map(|it| it.terms.hosts[0].viewer_limit),
        [5, 1000]
    );
    let at = |host: u64| Some(Visitor([192, 0, 2, host as u8].into()));
    assert!((100..700).all(|player| source.admit_tab(&tabs, player, at(0)).is_ok()));
    let leave = |room| {
        let plan = Plan {
            for_players_bits_per_s: Some(room),
            ..Plan::default()
        };
        source.follow(Shares {
            plan,
            for_tabs: 2_000,
            ..Shares::default()
        });
    };
    leave(1_500);
    assert_eq!(
        (1..9)
            .filter(|it| source.admit_from(&tabs, *it, at(*it)).is_ok())
            .count(),
        1
    );
    let mut now = Instant::now();
    for (room, each_ms) in [(9_000, 400), (1_250, 480), (0, 500)] {
        leave(room);
        now += Duration::from_secs(2);
        // Parallel requests wait for each other, and idle time earns no burst.
        let waits = [(); 3].map(|()| source.pace((tabs.name(), 1), 75, now).unwrap() - now);
        assert_eq!(waits.map(|it| it.as_millis()), [0, each_ms, 2 * each_ms]);
    }
    // A late timer costs no rate, and no pause is longer than a second.
    let due = now + Duration::from_millis(1_500);
    let late = due + Duration::from_millis(16);
    let times = [(); 2].map(|()| source.pace((tabs.name(), 1), 16_000, late).unwrap());
    assert_eq!(times, [due, due + Duration::from_secs(1)]);
    assert_eq!(
        (10..19)
            .filter(|it| source.admit(&tabs, *it).is_ok())
            .count(),
        2
    );
}

#[test]
fn tabs_are_admitted_even_if_the_upload_limit_leaves_players_nothing() {
    let folder = TempDir::new().unwrap();
    let mut source = node(&folder, 0, Some(10));
    source.setup.room.bits_per_s = Some(1_400);
    source.state().rates.measure(0, 1_000);
    assert!(source.write_for(wanted(None), false).is_err());
    let ticket = source.write_for(wanted(None), true).unwrap();
    assert!(source.admit_tab(&ticket, 0, None).is_ok() && !source.refuses_players());
    assert!(source.admit(&ticket, 1).is_err() && source.refuses_players());
}

#[test]
fn the_reserve_for_peers_is_lent_only_without_peers_and_while_the_rate_adapts() {
    let folder = TempDir::new().unwrap();
    let mut source = node(&folder, 0, Some(10));
    source.setup.room.bits_per_s = Some(5_000);
    source.state().rates.measure(0, 1_000);
    for (adapts, has_peers, room) in [
        (false, false, 3_500),
        (true, true, 3_500),
        (true, false, 5_000),
        (false, false, 3_500),
    ] {
        source.follow(Shares {
            adapts,
            has_peers,
            ..Shares::default()
        });
        assert_eq!(source.room().bits_per_s, Some(room), "{adapts} {has_peers}");
    }
}

#[test]
fn a_ticket_outlasts_the_removal_of_its_stream_but_not_its_revocation() {
    let folder = TempDir::new().unwrap();
    let [mut source, ..] = nodes(&folder);
    let ticket = source.write_for(wanted(Some(1)), false).unwrap();
    source.setup.publishers[0].max_bits_per_s = 0;
    assert!(source.check(&ticket.to_string()).is_err());
    source.setup.publishers[0].max_bits_per_s = 1_000;
    assert!(source.check(&ticket.to_string()).is_ok());
    source.revoke(&ticket).and_then(|()| source.save()).unwrap();
    assert!(source.check(&ticket.to_string()).is_err());
}

#[test]
fn tabs_that_relay_fill_a_node_by_their_number_and_others_by_their_upload() {
    let folder = TempDir::new().unwrap();
    let source = node(&folder, 0, Some(3));
    let ticket = source.write_for(wanted(None), true).unwrap();
    let are_full = || [true, false].map(|tabs_relay| source.is_full(0, tabs_relay));
    source.admit_tab(&ticket, 0, None).unwrap();
    source.admit_tab(&ticket, 1, None).unwrap();
    assert_eq!(are_full(), [false, false]);
    source.note_load(2, Some(0));
    assert_eq!(are_full(), [false, true]);
    source.note_load(2, None);
    source.admit_tab(&ticket, 2, None).unwrap();
    assert_eq!(are_full(), [true, true]);
}

#[test]
fn one_address_gets_a_third_of_the_upload_live_or_in_replay() {
    for is_live in [true, false] {
        let folder = TempDir::new().unwrap();
        let mut source = node(&folder, 0, Some(1000));
        source.setup.room.bits_per_s = Some(20_000);
        let ticket = source.write_for(wanted(None), true).unwrap();
        let admits = |player: u64, host| {
            let from = Some(Visitor([192, 0, 2, host].into()));
            match is_live {
                true => source.admit_from(&ticket, player, from).is_ok(),
                false => source.admit_replay(&ticket, player, from, 0, 1_000).is_ok(),
            }
        };
        assert_eq!((0..100).filter(|player| admits(*player, 1)).count(), 7);
        assert!(admits(0, 1) && admits(100, 2));
        assert_eq!(source.refuses_players(), is_live);
    }
}

#[test]
fn over_the_upload_limit_a_viewer_gets_one_stream_at_most() {
    let seconds_of_video = [None, Some(1_000_000)].map(|limit| {
        let folder = TempDir::new().unwrap();
        let mut source = node(&folder, 0, None);
        source.setup.publishers[0].max_bits_per_s = 20_000_000;
        source.budget = limit.map(Budget::new);
        let viewer = source
            .admit(&source.write(wanted(None)).unwrap(), 1)
            .unwrap();
        (0..200)
            .filter(|_| source.charge(viewer, 125_000).is_ok())
            .count()
    });
    assert!(
        matches!(seconds_of_video, [85..=95, 20..=26]),
        "{seconds_of_video:?}"
    );
}

#[test]
fn at_a_full_node_an_address_beyond_its_share_yields_to_another_link() {
    let folder = TempDir::new().unwrap();
    let source = node(&folder, 0, Some(40));
    let [staff, guests, single] =
        [None, None, Some(1)].map(|it| source.write_for(wanted(it), true).unwrap());
    let at = |host| Some(Visitor([192, 0, 2, host].into()));
    let admit = |ticket, player, host| {
        let viewer = source.admit_tab(ticket, player, at(host));
        viewer.map(|it| source.occupy(it)).ok()
    };
    let mut office: Vec<_> = (0..50).filter_map(|it| admit(&staff, it, 1)).collect();
    // A link that is at its own limit displaces nobody of another.
    let homes = [(&guests, 2), (&single, 3), (&single, 4)];
    let homes = homes.map(|(ticket, host)| admit(ticket, host.into(), host));
    assert_eq!(homes.map(|it| it.is_some()), [true, true, false]);
    let stays = office.iter_mut().map(|it| it.try_recv());
    let stays = stays.filter(|it| *it == Err(oneshot::error::TryRecvError::Empty));
    assert_eq!((stays.count(), office.len()), (38, 40));
}

#[test]
fn a_full_list_has_room_for_the_main_link_and_stays_bounded() {
    let pair = pair::Pair::new();
    let add = |name: &str| {
        let link = Link {
            name: name.into(),
            ..Link::new(pair.source.write_for(wanted(None), true).unwrap(), false)
        };
        pair.source.add_link(link).is_ok()
    };
    for day in 0..6 {
        CLOCK_ERROR_S.set(day * 86_400);
        assert_eq!((0..201).filter(|it| add(&it.to_string())).count(), 200);
        assert!(add(links::MAIN_LINK));
    }
    let counts = |it: &links::Links| (it.valid().count(), it.all().count());
    assert_eq!(pair.source.links(counts).unwrap(), (201, 1_000));
    CLOCK_ERROR_S.set(0);
}

#[test]
fn links_share_an_audience_only_if_they_were_made_for_that() {
    let audience = |is_common| audience_of(random_id(is_common).unwrap());
    assert_eq!(audience(true), audience(true));
    assert_ne!(audience(false), audience(true));
    // The links that a private channel has stored may agree in the upper half of their ids.
    assert_ne!(audience_of(7 << 32 | 1), audience_of(7 << 32 | 2));
}
