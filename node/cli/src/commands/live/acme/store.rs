//! The files that belong to one certificate authority: the account, and the certificates with their keys.

use super::super::host::Host;
use axum::http::Uri;
use hamlet_base::{
    error::{Failure, Kind, kind_of},
    os::permissions::create_private_folder,
    tasks::blocking,
};
use hamlet_peer::storage::data::{Folder, read_private, write_private};
use instant_acme::AccountCredentials;
use std::{
    fs, io,
    net::IpAddr,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};
use x509_parser::{extensions::GeneralName, pem::parse_x509_pem};

#[derive(Clone)]
pub(crate) struct Store {
    /// The address of the authority's ACME directory.
    pub directory: String,
    folder: PathBuf,
}

/// What a stored certificate says.
pub(crate) struct Stored {
    pub from: SystemTime,
    pub lifetime: Duration,
    /// `None` if it is for a name.
    pub address: Option<IpAddr>,
    pub der: Vec<u8>,
}

impl Stored {
    fn parse(bytes: &[u8]) -> Option<Stored> {
        let (_, pem) = parse_x509_pem(bytes).ok()?;
        let certificate = pem.parse_x509().ok()?;
        let validity = certificate.validity();
        let [from, until] = [validity.not_before, validity.not_after].map(|it| it.to_datetime());
        let names = certificate.subject_alternative_name().ok()?;
        let address = match names.and_then(|it| it.value.general_names.first()) {
            Some(GeneralName::IPAddress(bytes)) => <[u8; 4]>::try_from(*bytes)
                .map(IpAddr::from)
                .or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from))
                .ok(),
            _ => None,
        };
        Some(Stored {
            from: from.into(),
            lifetime: (until - from).try_into().ok()?,
            address,
            der: pem.contents.clone(),
        })
    }
}

impl Store {
    pub fn of(folder: &Folder, directory: &Uri) -> Store {
        let directory = directory.to_string();
        let plain =
            directory["https://".len()..].replace(|it: char| !it.is_ascii_alphanumeric(), "-");
        let folder = folder.path().join("acme").join(plain);
        Store { directory, folder }
    }

    /// The file with a certificate and its key. All addresses share one, since a channel has one at a time; no name has its underscore.
    pub fn file(&self, subject: &Host) -> PathBuf {
        self.folder.join(match subject {
            Host::Name(name) => format!("{name}.pem"),
            Host::Ip(_) => "ip_address.pem".to_owned(),
        })
    }

    pub(super) fn account_file(&self) -> PathBuf {
        self.folder.join("account.json")
    }

    /// The certificate in that file; `None` if it is missing or damaged.
    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    pub async fn read(&self, subject: &Host) -> Result<Option<Stored>, Failure> {
        let path = self.file(subject);
        blocking(move || match fs::read(&path) {
            Ok(bytes) => Ok(Stored::parse(&bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(failed(&path, &error, "let the node read it, or delete it")),
        })
        .await
    }

    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    pub(super) async fn remove(&self, subject: &Host) -> Result<(), Failure> {
        let path = self.file(subject);
        blocking(move || fs::remove_file(&path).map_err(|it| failed(&path, &it, "delete it"))).await
    }

    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    pub(super) async fn account(&self) -> Result<Option<AccountCredentials>, Failure> {
        let path = self.account_file();
        let text = blocking(move || path.exists().then(|| read_private(&path))).await;
        let credentials = text.transpose()?.map(|it| serde_json::from_str(&it));
        credentials.transpose().map_err(|error| {
            let path = self.account_file();
            let text = format!(
                "{}: {error}; delete it to get a new account",
                path.display()
            );
            Failure::new(Kind::Configuration, text)
        })
    }

    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    pub(super) async fn write(&self, path: PathBuf, text: String) -> Result<(), Failure> {
        let folder = self.folder.clone();
        blocking(move || {
            create_private_folder(&folder)
                .map_err(|error| failed(&folder, &error, "let the node create this folder"))?;
            Ok(write_private(&path, &text, true)?)
        })
        .await
    }
}

fn failed(path: &Path, error: &io::Error, remedy: &str) -> Failure {
    let text = format!("{}: {error}; {remedy}", path.display());
    Failure::new(kind_of(error, Kind::Configuration), text)
}
