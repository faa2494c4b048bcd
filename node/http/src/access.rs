//! The address and token with which commands reach a running node, in a private file.

use axum::{
    Json,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::{
    base::hash::{Domain, hex},
    network::admission::Admission,
};
use hamlet_peer::{
    config::{Settings, Visitors},
    storage::data::{Folder, PrivateFileError, read_private, write_private},
};
use serde::{Deserialize, Serialize};
use std::{
    fmt, fs, io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
};

/// The shortest token that a person may choose.
const TOKEN_MIN: usize = 16;

/// The secrets that open a node. Only the one in the folder's file `token` outlasts the node, and it is never printed.
#[derive(Clone, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Token {
    secret: String,
    /// The one in the file, which opens the node too.
    #[serde(skip)]
    kept: Option<String>,
    #[serde(skip)]
    pub(super) guarded: Arc<Guarded>,
}

/// What a node keeps from those without a token.
#[derive(Default)]
pub(super) struct Guarded {
    pub visitors: Visitors,
    /// Whether reading needs the token on the node's own machine too.
    pub is_all: bool,
    pub has_topics: bool,
    /// Whether its tickets are those of a private channel.
    pub is_private_channel: bool,
}

impl Token {
    fn new(secret: String) -> Token {
        Token {
            secret,
            kept: None,
            guarded: Arc::default(),
        }
    }

    /// A new token for a node with these settings, in a network with this admission.
    ///
    /// # Errors
    /// As those of [`Token::generate`] and [`Token::kept`]. On a full disk it does without the file.
    pub fn of(
        folder: &Folder,
        settings: &Settings,
        admission: &Admission,
        is_private_channel: bool,
    ) -> Result<Token, Failure> {
        let kept = match Token::kept(folder) {
            Err(failure) if !folder.token().exists() => {
                tracing::warn!("only commands and their links open this node: {failure}");
                None
            }
            kept => Some(kept?.secret),
        };
        let visitors = settings.visitors.clone();
        let guarded = Guarded {
            is_all: visitors.require_token
                || !settings.http.ip().is_loopback()
                // Not every reverse proxy says that it has forwarded a request.
                || !visitors.hosts.is_empty()
                || matches!(admission, Admission::Invitation { .. } | Admission::Listed { .. }),
            has_topics: *admission == Admission::Closed,
            is_private_channel,
            visitors,
        };
        Ok(Token {
            kept,
            guarded: guarded.into(),
            ..Token::generate()?
        })
    }

    /// A new token.
    ///
    /// # Errors
    /// If the system gives no random numbers.
    pub fn generate() -> Result<Token, Failure> {
        let mut bytes = [0; 32];
        getrandom::fill(&mut bytes).map_err(|error| Failure::new(Kind::Failed, error))?;
        Ok(Token::new(hex(&bytes)))
    }

    /// The token that stays: the one in the folder's `token` file, which is created if it is missing.
    ///
    /// # Errors
    /// If the file cannot be read or written, or the token is too short.
    pub fn kept(folder: &Folder) -> Result<Token, Failure> {
        let path = folder.token();
        match read_private(&path) {
            Ok(text) => {
                let text = text.trim();
                let visible = text.bytes().all(|byte| byte.is_ascii_alphanumeric());
                if text.len() < TOKEN_MIN || !visible {
                    let error = format!(
                        "{}: a token needs at least {TOKEN_MIN} letters and digits; delete the file to get a new one",
                        path.display()
                    );
                    return Err(Failure::new(Kind::Configuration, error));
                }
                Ok(Token::new(text.to_owned()))
            }
            Err(PrivateFileError::Io { error, .. }) if error.kind() == io::ErrorKind::NotFound => {
                let token = Token::generate()?;
                write_private(&path, &format!("{}\n", token.secret), false)?;
                Ok(token)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// The password with which Kafka gateways ask each other.
    pub fn secret(&self) -> &str {
        &self.secret
    }

    /// The value of the `Authorization` header.
    pub fn header(&self) -> String {
        format!("Bearer {}", self.secret)
    }

    /// The part after `#` in the address of a page that may make changes; browsers do not send it.
    pub fn fragment(&self) -> String {
        format!("token={}", self.secret)
    }

    /// The secret for the addresses of players. It plays streams, and opens nothing else.
    fn for_players(&self) -> String {
        let hash = Domain::Payload.hash_one(format!("players {}", self.secret).as_bytes());
        hex(&hash.0[..16])
    }

    /// The address of the node's page, with this token if the page needs one.
    pub fn open_page(&self, address: &str) -> String {
        match self.guarded.is_all || self.guarded.has_topics {
            true => format!("{address}#{}", self.fragment()),
            false => address.to_owned(),
        }
    }

    /// The address of a stream, with the players' token if they need one.
    pub fn open_stream(&self, address: &str) -> String {
        match self.guarded.is_all {
            true => format!("{address}&token={}", self.for_players()),
            false => address.to_owned(),
        }
    }

    /// Whether a request carries the token; never if there is no token.
    pub fn is_carried(token: Option<&Token>, headers: &HeaderMap) -> bool {
        token
            .zip(bearer(headers))
            .is_some_and(|(token, secret)| token.is(secret))
    }

    /// Whether a request carries the players' token.
    pub(super) fn admits_player(&self, headers: &HeaderMap) -> bool {
        bearer(headers).is_some_and(|it| is_same(it, &self.for_players()))
    }

    /// Whether this secret opens the node.
    pub fn is(&self, secret: &[u8]) -> bool {
        is_same(secret, &self.secret) || self.kept.as_ref().is_some_and(|it| is_same(secret, it))
    }
}

/// The secret in a request's header `Authorization`.
pub(super) fn bearer(headers: &HeaderMap) -> Option<&[u8]> {
    let value = headers.get(header::AUTHORIZATION)?;
    value.as_bytes().strip_prefix(b"Bearer ")
}

/// The time that it takes to compare hashes tells nothing of a secret.
fn is_same(shown: &[u8], secret: &str) -> bool {
    Domain::Payload.hash_one(shown) == Domain::Payload.hash_one(secret.as_bytes())
}

/// The answer to a request without the token; `why` says what needs it, and where it is.
pub fn unauthorized(why: &str) -> Response {
    let failure = Failure::new(Kind::Refused, why);
    (StatusCode::UNAUTHORIZED, Json(failure)).into_response()
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a token")
    }
}

/// How commands reach a running node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Access {
    pub address: SocketAddr,
    /// The token for changes.
    pub token: Token,
}

impl Access {
    /// Access to the node that listens on this address.
    pub fn new(mut address: SocketAddr, token: Token) -> Access {
        if address.ip().is_unspecified() {
            address.set_ip(match address {
                SocketAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
                SocketAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
            });
        }
        Access { address, token }
    }

    pub fn token(&self) -> &Token {
        &self.token
    }

    /// Writes it to the file where commands look for it.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, folder: &Folder) -> Result<(), PrivateFileError> {
        let text = serde_json::to_string(self).unwrap_or_default();
        write_private(&folder.control(), &text, true)
    }

    /// Removes the file.
    pub fn remove(&self, folder: &Folder) {
        if let Err(error) = fs::remove_file(folder.control()) {
            tracing::warn!("{}: {error}", folder.control().display());
        }
    }

    /// Reads how to reach the node of this folder; `None` if there is no file yet.
    ///
    /// # Errors
    /// If the file is there and cannot be read.
    pub fn read(folder: &Folder) -> Result<Option<Access>, Failure> {
        let text = match folder.read_control() {
            Ok(text) => text,
            Err(PrivateFileError::Io { error, .. }) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(None);
            }
            Err(error) => return Err(error.into()),
        };
        serde_json::from_str(&text).map(Some).map_err(|error| {
            let path = folder.control();
            let text = format!(
                "{}: {error}; restart the node of this folder",
                path.display()
            );
            Failure::new(Kind::Configuration, text)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn a_token_is_private_new_every_time_and_never_printed() {
        let (one, other) = (Token::generate().unwrap(), Token::generate().unwrap());
        assert!(one.is(one.secret.as_bytes()) && !one.is(other.secret.as_bytes()));
        assert!(!one.is(b"") && !one.is(&one.secret.as_bytes()[..63]));
        assert!(!one.is(one.for_players().as_bytes()));
        let temporary = tempfile::tempdir().unwrap();
        let folder = Folder::at(temporary.path());
        assert!(Access::read(&folder).unwrap().is_none());
        let access = Access::new("127.0.0.1:1".parse().unwrap(), one.clone());
        access.write(&folder).unwrap();
        access.write(&folder).unwrap();
        let mode = fs::metadata(folder.control()).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        let read = Access::read(&folder).unwrap().unwrap();
        assert!(one.is(read.token.secret.as_bytes()));
        assert!(!format!("{access:?}").contains(&one.secret));
        access.remove(&folder);
        assert!(Access::read(&folder).unwrap().is_none());
    }

    #[test]
    fn a_kept_token_stays_and_may_be_chosen() {
        let temporary = tempfile::tempdir().unwrap();
        let folder = Folder::at(temporary.path());
        let made = Token::kept(&folder).unwrap();
        assert_eq!(Token::kept(&folder).unwrap().secret, made.secret);
        let mode = fs::metadata(folder.token()).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        write_private(&folder.token(), "chosenByAPerson16\n", true).unwrap();
        assert_eq!(Token::kept(&folder).unwrap().secret, "chosenByAPerson16");
        write_private(&folder.token(), "short\n", true).unwrap();
        let error = Token::kept(&folder).unwrap_err();
        assert!(error.to_string().contains("at least 16"), "{error}");
    }

    #[test]
    fn a_node_on_all_addresses_is_reached_by_loopback() {
        let access = Access::new("0.0.0.0:7".parse().unwrap(), Token::new("t".into()));
        assert_eq!(access.address, "127.0.0.1:7".parse().unwrap());
    }
}
