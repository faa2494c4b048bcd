//! Who a channel is: what its page and the preview of its link say, and its picture.

use bytes::Bytes;
use hamlet_base::{
    diagnosis::{Diagnoses, Raised},
    error::{Failure, Kind, kind_of},
    os::disk,
    text::one_line,
};
use hamlet_overlay::base::hash::{Domain, hex};
use hamlet_peer::storage::data::json;
use serde::{Deserialize, Serialize};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

const PROFILE: &str = "profile.json";
const PICTURE: &str = "picture";
/// Every viewer between shows downloads it.
pub(crate) const MAX_PICTURE_BYTES: usize = 500_000;
const MAX_LINKS: usize = 8;
/// The year 9999.
const LATEST_UNIX_MS: u64 = 253_370_764_800_000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Profile {
    pub name: String,
    pub description: String,
    links: Vec<String>,
    next_show_unix_ms: Option<u64>,
}

fn within(what: &str, text: String, most: usize) -> Result<String, String> {
    match text.chars().count() {
        count if count > most => Err(format!(
            "{what} has up to {most} characters, and this one has {count}"
        )),
        _ => Ok(text),
    }
}

/// A web address, with `https://` unless it names its scheme.
fn parse_link(text: &str) -> Result<String, String> {
    let (scheme, rest) = text.split_once("://").unwrap_or(("https", text));
    let (scheme, authority) = (
        scheme.to_ascii_lowercase(),
        rest.split(['/', '?', '#']).next().unwrap_or_default(),
    );
    let (host, port) = authority.split_once(':').unwrap_or((authority, "0"));
    let is_host = host.contains('.')
        && host
            .chars()
            .all(|it| it.is_alphanumeric() || ".-".contains(it));
    match ["http", "https"].contains(&&*scheme)
        && is_host
        && port.parse::<u16>().is_ok()
        && !rest.contains(' ')
    {
        true => within("a link", format!("{scheme}://{rest}"), 200),
        false => Err(format!(
            "invalid web address \"{text}\": expected one in each line, for example https://example.org/me"
        )),
    }
}

impl Profile {
    fn checked(self) -> Result<Profile, String> {
        let links = self
            .links
            .iter()
            .map(|it| one_line(it))
            .filter(|it| !it.is_empty());
        let links: Vec<_> = links.map(|it| parse_link(&it)).collect::<Result<_, _>>()?;
        if links.len() > MAX_LINKS {
            return Err(format!("a channel has up to {MAX_LINKS} links"));
        }
        if self.next_show_unix_ms > Some(LATEST_UNIX_MS) {
            return Err("the next show is after the year 9999".to_owned());
        }
        let lines: Vec<_> = self.description.trim().lines().map(one_line).collect();
        Ok(Profile {
            name: within("a name", one_line(&self.name), 60)?,
            description: within("a description", lines.join("\n"), 1000)?,
            links,
            ..self
        })
    }
}

#[derive(Clone)]
pub struct Picture {
    pub media_type: &'static str,
    pub bytes: Bytes,
    /// Relative to the page. It changes with the picture, so that caches can keep it.
    pub address: String,
}

impl Picture {
    /// `None` for no bytes. SVG is refused, since it can hold scripts.
    fn new(bytes: Bytes) -> Result<Option<Picture>, String> {
        let media_type = match bytes[..] {
            [] => return Ok(None),
            [0xff, 0xd8, 0xff, ..] if bytes.len() <= MAX_PICTURE_BYTES => "image/jpeg",
            [0x89, b'P', b'N', b'G', ..] if bytes.len() <= MAX_PICTURE_BYTES => "image/png",
            _ => {
                return Err(format!(
                    "a picture is a JPEG or PNG of up to {} kB",
                    MAX_PICTURE_BYTES / 1000
                ));
            }
        };
        let address = format!(
            "picture?v={}",
            hex(&Domain::Payload.hash_one(&bytes).0[..6])
        );
        Ok(Some(Picture {
            media_type,
            bytes,
            address,
        }))
    }
}

/// The profile and the picture in a data folder.
#[derive(Clone)]
pub struct Identity {
    folder: PathBuf,
    pub profile: Profile,
    pub picture: Option<Picture>,
    /// Of each file that is damaged.
    damaged: [Option<Raised>; 2],
}

#[expect(clippy::disallowed_methods, reason = "they are listed themselves")]
impl Identity {
    /// Does without a file that is damaged.
    pub(super) fn read(folder: &Path, diagnoses: &Diagnoses) -> Identity {
        let profile =
            json::read(&folder.join(PROFILE), Profile::checked).map_err(|it| diagnoses.raise(it));
        let picture = match fs::read(folder.join(PICTURE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            bytes => bytes
                .map_err(|error| error.to_string())
                .and_then(|it| Picture::new(it.into())),
        };
        let picture =
            picture.map_err(|why| diagnoses.raise(json::damaged(&folder.join(PICTURE), &why)));
        Identity {
            folder: folder.to_owned(),
            damaged: [
                profile.as_ref().err().cloned(),
                picture.as_ref().err().cloned(),
            ],
            profile: profile.unwrap_or_default(),
            picture: picture.unwrap_or_default(),
        }
    }

    pub fn set_profile(&mut self, profile: Profile) -> Result<(), Failure> {
        let profile = profile
            .checked()
            .map_err(|error| Failure::new(Kind::Input, error))?;
        json::write(&self.folder.join(PROFILE), &profile)
            .map(|()| (self.profile, self.damaged[0]) = (profile, None))
    }

    /// No bytes remove it.
    pub fn set_picture(&mut self, bytes: &Bytes) -> Result<(), Failure> {
        let picture =
            Picture::new(bytes.clone()).map_err(|error| Failure::new(Kind::Input, error))?;
        let path = self.folder.join(PICTURE);
        let stored =
            disk::replace(&path, bytes).map(|()| (self.picture, self.damaged[1]) = (picture, None));
        stored.map_err(|error| {
            Failure::new(
                kind_of(&error, Kind::Failed),
                format!("{}: {error}", path.display()),
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_lead_to_the_web_and_pictures_run_no_script() {
        assert_eq!(
            parse_link("bücher.example/@me").unwrap(),
            "https://bücher.example/@me"
        );
        assert_eq!(
            parse_link("HTTP://a.example:81?b").unwrap(),
            "http://a.example:81?b"
        );
        for wrong in [
            "javascript:a.b()",
            "javascript://a.example/%0ab()",
            "me@a.example",
            "a.example/ b.example",
            "shop",
        ] {
            assert!(parse_link(wrong).is_err(), "{wrong}");
        }
        assert!(Picture::new("<svg/>".into()).is_err());
    }
}
