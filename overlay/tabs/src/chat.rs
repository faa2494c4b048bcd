//! The source's signature on the streamer's chat messages, so that no other node can imitate them.

use crate::stream::{Fingerprint, Stream};
use hamlet_consensus::wire;
use hamlet_overlay::base::identity::{Signature, Signer, Statement, Verifier};

fn statement<'a>(stream: &Stream, text: &'a [u8]) -> Statement<'a> {
    Statement {
        domain: "hamlet v1 chat message",
        network: stream.network,
        text,
    }
}

/// A message with the signature of its stream's source.
pub fn sign(stream: Stream, message: &[u8], signer: &dyn Signer) -> Vec<u8> {
    wire::encode(&(stream, message, signer.sign(statement(&stream, message))))
}

/// The message; `None` unless the source with this fingerprint has signed it.
pub fn verify(signed: &[u8], fingerprint: Fingerprint, verifier: &dyn Verifier) -> Option<Vec<u8>> {
    let (stream, message, signature): (Stream, Vec<u8>, Signature) = wire::decode(signed).ok()?;
    let holds = stream.fingerprint() == fingerprint
        && verifier.verify(stream.source, statement(&stream, &message), &signature);
    holds.then_some(message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_overlay::base::{
        hash::Hash,
        identity::{Ed25519Signer, Ed25519Verifier},
    };

    #[test]
    fn only_the_sources_own_words_verify() {
        let [source, other] = [1, 2].map(|it| Ed25519Signer::from_secret(&[it; 32]));
        let stream = |it: &Ed25519Signer| Stream::new(Hash([3; 32]), it.id(), 16, 40);
        let read = |signed: &[u8]| verify(signed, stream(&source).fingerprint(), &Ed25519Verifier);
        let mut signed = sign(stream(&source), b"hello", &source);
        assert_eq!(read(&signed).unwrap(), b"hello");
        let at = signed.windows(5).position(|it| it == b"hello").unwrap();
        signed[at] = b'j';
        for forged in [
            signed,
            sign(stream(&source), b"hello", &other),
            sign(stream(&other), b"hello", &other),
        ] {
            assert_eq!(read(&forged), None);
        }
    }
}
