//! Addresses of peers, as people write them.

use crate::storage::data::Contact;
use libp2p::{Multiaddr, multiaddr::Protocol};

/// Checks an address of a peer: an IP address or the name of a host, and a port for QUIC or TCP.
///
/// # Errors
/// Says what is wrong with the address, and what to write instead.
pub fn check_address(address: &str) -> Result<(), String> {
    const FORMS: &str =
        "expected for example /ip4/0.0.0.0/udp/4711/quic-v1 or /ip4/0.0.0.0/tcp/4711";
    let parts = address.parse::<Multiaddr>();
    let parts = parts.map_err(|error| format!("invalid address {address:?} ({error}): {FORMS}"))?;
    let mut parts = parts.iter().collect::<Vec<_>>();
    // The peer's name may follow.
    parts.pop_if(|last| matches!(last, Protocol::P2p(_)));
    match parts[..] {
        [Protocol::Dnsaddr(ref name), ..] => Err(format!(
            "{address:?}: a list of addresses under a name is not looked up; write /dns4/{name} or /dns6/{name} with a port, \
             for example /dns4/{name}/udp/4711/quic-v1"
        )),
        [
            Protocol::Ip4(_)
            | Protocol::Ip6(_)
            | Protocol::Dns(_)
            | Protocol::Dns4(_)
            | Protocol::Dns6(_),
            Protocol::Tcp(_),
        ]
        | [
            Protocol::Ip4(_)
            | Protocol::Ip6(_)
            | Protocol::Dns(_)
            | Protocol::Dns4(_)
            | Protocol::Dns6(_),
            Protocol::Udp(_),
            Protocol::QuicV1,
        ] => Ok(()),
        _ => Err(format!(
            "{address:?}: peers do not speak this protocol; {FORMS}"
        )),
    }
}

/// An address that can be listened on.
///
/// # Errors
/// If it is none, or has a name.
pub fn parse_listener(text: &str) -> Result<String, String> {
    let address = parse_address(text)?;
    match address.starts_with("/dns") {
        false => Ok(address),
        true => Err(format!(
            "{text:?}: a peer listens on addresses of its own host; write /ip4/0.0.0.0 for all, and tell others the name \
             with --address"
        )),
    }
}

/// An address that can be dialled.
///
/// # Errors
/// If it is none.
pub fn parse_address(text: &str) -> Result<String, String> {
    check_address(text).map(|()| text.to_owned())
}

/// A peer that can be reached.
///
/// # Errors
/// If it is none, or cannot be reached there.
pub fn parse_contact(text: &str) -> Result<Contact, String> {
    let contact: Contact = text.parse()?;
    check_address(&contact.address)?;
    Ok(contact)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_dialled_is_an_address() {
        for right in [
            "/ip4/192.0.2.7/udp/4711/quic-v1",
            "/ip6/2001:db8::7/tcp/4711",
            "/dns4/tv.example.org/udp/4711/quic-v1",
            "/dns6/tv.example.org/tcp/4711",
            "/ip4/192.0.2.7/tcp/4711/p2p/12D3KooWQYV9dGMFoRzNStwpXztXaBUjtPqi6aU76ZgUriHhKust",
        ] {
            assert_eq!(check_address(right), Ok(()));
        }
        for (wrong, remedy) in [
            ("/dnsaddr/tv.example.org", "/dns4/tv.example.org/udp"),
            ("/dns4/tv.example.org/udp/4711", "quic-v1"),
            ("/ip4/192.0.2.7/udp/4711", "quic-v1"),
            ("/ip4/192.0.2.7/tcp/4711/ws", "/tcp/4711"),
            ("192.0.2.7:4711", "/ip4/"),
        ] {
            let error = check_address(wrong).unwrap_err();
            assert!(error.contains(remedy), "{error}");
            let contact = format!("{}@{wrong}", "1".repeat(64));
            assert!(parse_contact(&contact).is_err(), "{contact}");
        }
        let name = parse_listener("/dns4/tv.example.org/tcp/4711").unwrap_err();
        assert!(name.contains("--address"), "{name}");
    }
}
