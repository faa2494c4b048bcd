//! Input from people, and files that others send them.

use super::peers::network_of;
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{Ed25519Signer, Signer},
    },
    network::{genesis::Network, view::View},
};
use hamlet_peer::{
    config::{ConfigFile, EXAMPLE, Rate, uri::StreamUri},
    storage::data::{Host, Terms, Ticket, genesis},
};
use std::path::Path;

fn network(peers: u8) -> Network {
    network_of(peers, Default::default())
}

/// Genesis files of small networks.
pub fn geneses() -> Vec<Vec<u8>> {
    [1, 4, 9]
        .map(|peers| genesis::to_text(&network(peers)).into_bytes())
        .into()
}

/// A valid genesis gives every founder a view, and comes back from its own text. The identity in the text is corrected
/// first: a search cannot guess hashes.
pub fn genesis(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let path = Path::new("genesis.toml");
    let network = match genesis::parse(path, &text) {
        Ok(network) => network,
        Err(mistake) => {
            let mistake = mistake.to_string();
            let Some(found) = found_instead(&mistake) else {
                return;
            };
            let Ok(network) = genesis::parse(path, &with_identity(&text, found)) else {
                return;
            };
            network
        }
    };
    let again = genesis::parse(path, &genesis::to_text(&network));
    assert_eq!(again.map(|network| network.id()), Ok(network.id()));
    for founder in network.genesis().founders.iter().take(20) {
        let view = View::founding(&network, founder.id).expect("a founder has a view");
        assert!(!view.links(founder.id).contains(&founder.id));
    }
}

/// The identity that a genesis has, out of the complaint that it is not the one it states.
fn found_instead(mistake: &str) -> Option<&str> {
    let (_, rest) = mistake.split_once("founds network ")?;
    rest.get(..64)
}

fn with_identity(text: &str, identity: &str) -> String {
    let lines = text.lines().map(|line| match line.starts_with("network") {
        true => format!("network = \"{identity}\"\n"),
        false => format!("{line}\n"),
    });
    lines.collect()
}

/// The example, as it is and with every setting in use.
pub fn configs() -> Vec<Vec<u8>> {
    let uncommented = EXAMPLE.replace("# ", "");
    let all = "listen = [\"/ip4/0.0.0.0/udp/4711/quic-v1\"]\nprefer = \"tcp\"\nhttp = \"[::1]:80\"\n\
        upload_limit = \"1.5Mbit\"\n[log]\nlevel = \"hamlet=debug,info\"\nformat = \"json\"\n";
    [EXAMPLE, &uncommented, all]
        .map(|text| text.as_bytes().to_vec())
        .into()
}

/// A configuration is taken or its mistake named with line and column.
pub fn config(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    if let Err(mistake) = ConfigFile::parse(Path::new("hamlet.toml"), &text) {
        assert!(mistake.to_string().starts_with("hamlet.toml:"));
    }
}

/// Names of streams.
pub fn uris() -> Vec<Vec<u8>> {
    let network = network(4);
    let uri = StreamUri::of(&network, 0).expect("it has a publisher");
    vec![uri.to_string().into_bytes(), b"hamlet:00/ff".to_vec()]
}

/// A name of a stream is refused, or printed as it was read.
pub fn uri(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    if let Ok(uri) = text.parse::<StreamUri>() {
        assert_eq!(uri.to_string(), text.trim().to_lowercase());
    }
}

/// Rates as people write them.
pub fn rates() -> Vec<Vec<u8>> {
    [
        "400kbit",
        "1.5 Mbit/s",
        "18446744073.709551615Gbit",
        "64000",
    ]
    .map(|text| text.as_bytes().to_vec())
    .into()
}

/// A rate is refused, or the same after it was printed.
pub fn rate(bytes: &[u8]) {
    if let Ok(rate) = String::from_utf8_lossy(bytes).parse::<Rate>() {
        assert_eq!(rate.to_string().parse(), Ok(rate));
    }
}

const TICKET_NETWORK: Hash = Hash([7; 32]);

fn issuer() -> Ed25519Signer {
    Ed25519Signer::from_secret(&[1; 32])
}

fn signed_ticket() -> Ticket {
    let hosts = vec![Host::new(
        issuer().id(),
        20,
        "https://tv.example.org".to_owned(),
    )];
    Ticket::sign(
        TICKET_NETWORK,
        &issuer(),
        Terms {
            id: 5,
            stream: 0,
            until_unix_s: 1 << 31,
            hosts,
        },
    )
}

/// A ticket, alone and in a link.
pub fn tickets() -> Vec<Vec<u8>> {
    let ticket = signed_ticket();
    vec![
        ticket.to_string().into(),
        format!("https://tv.example.org/w#{ticket}.").into(),
    ]
}

/// A ticket comes back from its own text, and only the one that was signed holds.
pub fn ticket(bytes: &[u8]) {
    if let Ok(ticket) = String::from_utf8_lossy(bytes).parse::<Ticket>() {
        assert_eq!(ticket.to_string().parse().as_ref(), Ok(&ticket));
        assert_eq!(
            ticket.is_of(TICKET_NETWORK, issuer().id()),
            ticket == signed_ticket()
        );
    }
}
