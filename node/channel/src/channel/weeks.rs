//! Random weeks of a private channel, with a friend's node, restarts with other options, clock steps and full disks.
//!
//! A revoked link gets nothing, a valid one works, nothing hidden is served, and a ban lasts until it is lifted. A restart may undo only
//! what has been reported as not stored.

use super::{Channel, Options, Switch};
use crate::{
    archive::tests::seeded::Weeks as Shows,
    chat::{self, Moderation, Post, Refusal},
    tickets::{CLOCK_ERROR_S, tests::pair::Pair, unix_s},
};
use hamlet_base::diagnosis::Reason;
use hamlet_peer::storage::data::{Folder, Ticket};
use std::{collections::BTreeMap, fs, net::IpAddr, time::Duration};

const SEEDS: u64 = 60;
const STEPS: usize = 120;
const DAY: i32 = 86_400;
/// In this many seconds a node that connects has made its offer, and got the answer.
const SETTLING: usize = 3;

/// What the test knows of a link without the nodes.
struct Given {
    ticket: Ticket,
    is_revoked: bool,
    is_stored: bool,
}

struct Weeks {
    seed: u64,
    shows: Shows,
    nodes: Pair,
    channel: Channel,
    links: Vec<Given>,
    /// The banned authors, and whether each ban is stored.
    banned: BTreeMap<u8, bool>,
    /// The messages since the last start, with their authors.
    messages: Vec<(u64, u8)>,
    /// The chat's time, which runs ahead of the test's.
    chat_ms: u64,
    is_full: bool,
}

fn open(nodes: &Pair, options: Options) -> Channel {
    let (chat, _) = chat::tests::open(nodes.folders[0].path());
    let opened = Channel::open(
        &nodes.folders[0],
        0,
        options,
        Default::default(),
        chat,
        &nodes.diagnoses,
    );
    let (channel, _) = opened.unwrap();
    nodes.source.set_own_link(0, channel.own_link_id());
    channel
}

/// A file is replaced by way of a draft, which cannot be written where a folder stands.
fn fill_disk(folder: &Folder, is_full: bool) {
    for file in [
        folder.revoked_links(),
        folder.links(),
        folder.private_sources(),
        folder.channel(),
        folder.chat(),
    ] {
        let draft = file.with_added_extension("new");
        let _ = match is_full {
            true => fs::create_dir(draft),
            false => fs::remove_dir(draft),
        };
    }
}

impl Weeks {
    fn new(seed: u64) -> Weeks {
        CLOCK_ERROR_S.set(0);
        let mut nodes = Pair::new();
        nodes.restart_source(true);
        let options = Options {
            is_private: true,
            chat: true,
            recording: true,
            ..Options::default()
        };
        let channel = open(&nodes, options);
        let mut weeks = Weeks {
            seed,
            shows: Shows::new(seed),
            chat_ms: channel.now_unix_ms(),
            nodes,
            channel,
            links: Vec::new(),
            banned: BTreeMap::new(),
            messages: Vec::new(),
            is_full: false,
        };
        weeks.settle();
        weeks.store();
        weeks
    }

    fn step(&mut self) {
        let is_on = self.shows.pick(&[true, true, false]);
        match self
            .shows
            .pick(&[0, 0, 0, 1, 1, 2, 2, 3, 3, 3, 4, 5, 6, 7, 8, 9, 10, 11])
        {
            0 => self.shows.perform(),
            1 => self.give_link(),
            2 => self.revoke(),
            3 => self.moderate(),
            4 => {
                let switch =
                    self.shows
                        .pick(&[Switch::Chat, Switch::Recording, Switch::OfferShows]);
                let is_stored = self.channel.switch(switch, is_on).is_ok();
                assert!(is_stored || self.is_full, "seed {}", self.seed);
                assert_eq!(self.channel.is_on(switch), is_on, "seed {}", self.seed);
            }
            5 => self.restart(),
            6 => self.nodes.restart_friend(),
            7 => {
                self.nodes.are_connected = is_on;
                self.nodes.pass_second();
            }
            8 => {
                let error_s = self.shows.pick(&[0, 0, -DAY, 2 * DAY, 800 * DAY]);
                let step_s = error_s - CLOCK_ERROR_S.replace(error_s);
                self.shows.step_clock(step_s.into());
            }
            9 => {
                self.is_full = !is_on;
                self.shows.fill_disk(self.is_full);
                fill_disk(&self.nodes.folders[0], self.is_full);
            }
            10 => fill_disk(&self.nodes.folders[1], !is_on),
            _ => self.store(),
        }
        self.shows
            .set_recording(self.channel.is_on(Switch::Recording));
        self.shows
            .set_offering(self.channel.is_on(Switch::OfferShows));
    }

    fn give_link(&mut self) {
        let days = self.shows.pick(&[1, 7, 365]);
        let ticket = self.nodes.give_link(Duration::from_secs(days * 86_400));
        self.links.push(Given {
            ticket,
            is_revoked: false,
            is_stored: false,
        });
        self.store_links();
    }

    fn revoke(&mut self) {
        let places = Vec::from_iter(0..self.links.len());
        if !places.is_empty() {
            let link = &mut self.links[self.shows.pick(&places)];
            self.nodes.source.revoke(&link.ticket).unwrap();
            link.is_stored &= std::mem::replace(&mut link.is_revoked, true);
            self.store_links();
        }
    }

    fn store_links(&mut self) {
        let is_stored = self.nodes.source.save().is_ok();
        let diagnoses = self.nodes.diagnoses.list();
        let is_reported = diagnoses.iter().any(|it| it.reason == Reason::NotStored);
        assert!(is_stored || self.is_full, "seed {}", self.seed);
        assert_eq!(is_reported, !is_stored, "seed {}", self.seed);
        for link in &mut self.links {
            link.is_stored |= is_stored;
        }
    }

    /// As the nodes do every few seconds.
    fn store(&mut self) {
        self.store_links();
        self.shows.store_decisions();
        let _ = self.nodes.friend.save();
        let is_stored = self.channel.save().is_ok();
        assert!(is_stored || self.is_full, "seed {}", self.seed);
        self.banned.values_mut().for_each(|it| *it |= is_stored);
    }

    fn restart(&mut self) {
        let options = Options {
            is_private: true,
            recording: self.shows.restart(),
            offer_shows: self.shows.pick(&[true, false]),
            chat: self.shows.pick(&[true, true, false]),
            relays: self.shows.pick(&[true, false]),
            fixed_rate: false,
            forward_ports: false,
            accepts_terms: false,
            has_front: false,
            // A node that cannot store new keys does not start.
            new_keys: self.shows.pick(&[true, false, false]) && !self.is_full,
        };
        self.nodes
            .restart_source(self.shows.pick(&[true, true, false]));
        self.channel = open(&self.nodes, options);
        self.links.retain(|it| it.is_stored);
        self.banned.retain(|_, is_stored| *is_stored);
        self.messages.clear();
    }

    /// Posts long after the last message. Two authors share each address. Returns `None` while the chat is off.
    fn post(&mut self, author: u8) -> Option<Result<(), Refusal>> {
        self.chat_ms += 3_600_000;
        let post = Post {
            token: author.to_string(),
            name: "Ann".into(),
            text: "Hello".into(),
        };
        let from = IpAddr::from([192, 0, 2, author / 2]);
        let mut chat = self.channel.chat().ok()?;
        Some(chat.post(self.chat_ms, "", &post, Some(from)))
    }

    fn moderate(&mut self) {
        let author = self.shows.pick(&[0, 1, 2, 3]);
        match self.post(author) {
            Some(Ok(())) => self.messages.push((self.chat_ms, author)),
            Some(Err(_)) => {}
            None => return,
        }
        let listed = self.channel.chat().unwrap().bans(0, |_| 0);
        let listed = listed.as_array().unwrap().iter();
        let listed = listed.map(|it| it["id"].as_u64().unwrap());
        let (steps, banned): (Vec<_>, _) = match self.shows.pick(&[0, 0, 1, 1, 1, 2, 3]) {
            2 => (listed.map(Moderation::Spare).collect(), None),
            3 => {
                self.banned.clear();
                (listed.map(Moderation::Unban).collect(), None)
            }
            _ if self.messages.is_empty() => return,
            kind => match (kind, self.shows.pick(&self.messages)) {
                (0, (id, author)) => (vec![Moderation::Ban(id)], Some(author)),
                (_, (id, _)) => (vec![Moderation::Mute(id)], None),
            },
        };
        for step in steps {
            let is_stored = self.channel.moderate(step).is_ok();
            assert!(is_stored || self.is_full, "seed {}", self.seed);
            self.banned.extend(banned.map(|it| (it, is_stored)));
        }
    }

    fn settle(&mut self) {
        (0..SETTLING).for_each(|_| self.nodes.pass_second());
    }

    /// Checks the links at the source, and what the friend has to know by now.
    fn check_links(&self, is_settled: bool) {
        let (seed, Pair { source, friend, .. }) = (self.seed, &self.nodes);
        let is_informed = is_settled && self.nodes.are_connected;
        for link in &self.links {
            let is_valid = !link.is_revoked && link.ticket.terms.until_unix_s > unix_s();
            let works = source.check_again(&link.ticket).is_ok();
            assert_eq!(works, is_valid, "seed {seed}: at the source");
            let works = friend.check_again(&link.ticket).is_ok();
            if is_informed || !self.nodes.are_connected {
                assert_eq!(works, is_valid && is_informed, "seed {seed}: at the friend");
            }
        }
        let own = source.own_ticket().unwrap().to_string();
        assert!(source.check(&own).is_ok(), "seed {seed}: the own link");
    }

    fn check_bans(&mut self) {
        for author in Vec::from_iter(self.banned.keys().copied()) {
            let told = self.post(author).unwrap_or(Err(Refusal::Banned));
            assert_eq!(told, Err(Refusal::Banned), "seed {}", self.seed);
        }
    }
}

#[test]
fn a_channel_keeps_its_promises_for_weeks() {
    for seed in 0..SEEDS {
        let mut weeks = Weeks::new(seed);
        for _ in 0..STEPS {
            weeks.step();
            weeks.check_links(false);
            weeks.settle();
            weeks.check_links(true);
            weeks.check_bans();
            weeks.shows.check_hidden();
        }
    }
    CLOCK_ERROR_S.set(0);
}
