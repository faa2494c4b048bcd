//! Prints the addresses of a channel.

use super::output;
use hamlet_base::error::Failure;
use hamlet_channel::channel::addresses::Addresses;
use hamlet_peer::storage::data::Folder;

/// What stands in a log in place of a secret.
const HIDDEN: &str = "…";

/// Prints them with their secrets.
#[expect(clippy::disallowed_methods, reason = "it is listed itself")]
pub(super) fn print(addresses: &Addresses) -> Result<(), Failure> {
    print_link(addresses)?;
    output::print(&rest(addresses))
}

/// The same for those of the viewers' page.
#[expect(clippy::disallowed_methods, reason = "it is listed itself")]
pub(super) fn print_link(addresses: &Addresses) -> Result<(), Failure> {
    let caution = addresses.caution.as_ref().map(|it| format!(" ({it})"));
    let Addresses { watch, .. } = addresses;
    output::print(&format!(
        "watch     {watch}{}\n",
        caution.unwrap_or_default()
    ))?;
    if !watch.ends_with(HIDDEN) {
        output::qr_code(watch)?;
    }
    if let Some(link) = addresses.forwarded.as_ref().filter(|it| *it != watch) {
        output::print(&format!("Internet  {link} (for viewers elsewhere)\n"))?;
    }
    if let Some(link) = &addresses.lan {
        output::print(&format!(
            "LAN       {link} (if that does not open in your own network)\n"
        ))?;
    }
    Ok(())
}

/// Leaves out their secrets, since a log is kept and passed around.
pub(super) fn for_log(mut addresses: Addresses) -> Addresses {
    let Addresses {
        watch,
        playlist,
        admin,
        sources,
        forwarded,
        lan,
        ..
    } = &mut addresses;
    let server = sources.encoder_server.as_mut();
    for address in [watch, playlist, admin, &mut sources.studio]
        .into_iter()
        .chain(server)
        .chain(forwarded)
        .chain(lan)
    {
        if let Some(at) = address.find(['#', '?']) {
            address.replace_range(at + 1.., HIDDEN);
        }
    }
    sources.encoder_key = sources.encoder_key.take().map(|_| HIDDEN.to_owned());
    addresses
}

#[expect(clippy::disallowed_methods, reason = "it is listed itself")]
pub(super) fn print_where_secrets_are(folder: &Folder) -> Result<(), Failure> {
    output::print(&format!(
        "secrets   They are not logged. This prints them: hamlet channel --addresses --folder {}\n",
        folder.path().display()
    ))
}

/// Breaks a text into lines that fit beside the names in a terminal of 80 columns.
pub(super) fn wrap(text: &str) -> String {
    let mut lines = Vec::<String>::new();
    for word in text.split_whitespace() {
        match lines.last_mut().filter(|it| it.len() + word.len() < 70) {
            Some(line) => line.extend([" ", word]),
            None => lines.push(word.to_owned()),
        }
    }
    lines.join("\n          ")
}

/// The lines after the link.
fn rest(addresses: &Addresses) -> String {
    let Addresses {
        playlist,
        join,
        sources,
        admin,
        ..
    } = addresses;
    let access = match addresses.link_until_unix_s {
        Some(until) => format!(
            "private   Whoever has this link can watch until {}. Create and revoke\n          links on the admin page, or with `hamlet link`.\n",
            output::utc(u64::from(until) * 1000)
        ),
        None if addresses.private => "private   This address lacks its secret, since there is no main link. The admin\n          page has the other links, which still work.\n".to_owned(),
        None => "public    Anybody who reaches this address can watch.\n".to_owned(),
    };
    let invitation = match addresses.private {
        true => {
            "\n          A node needs an invitation: hamlet invite KEY, with this channel's --folder"
        }
        false => "",
    };
    let encoder = match (&sources.encoder_server, &sources.encoder_key) {
        (Some(server), Some(key)) => {
            format!("OBS       Settings, Stream, Custom: server {server}, stream key {key}\n")
        }
        (Some(server), None) => format!("encoder   {server}\n"),
        (None, _) => String::new(),
    };
    let (studio, outside) = (&sources.studio, wrap(&addresses.outside));
    format!(
        "{access}HLS       {playlist}\njoin      hamlet node --join {join}{invitation}\n{encoder}camera    {studio} (keep it secret)\nadmin     {admin} (keep it secret)\noutside   {outside}\n"
    )
}
