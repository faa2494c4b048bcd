//! Where a system keeps data and programs.

use std::{
    env::{self, consts::OS},
    path::{Path, PathBuf},
};

/// The default data folder. The Python package has the same rule, in `live.py`.
pub fn data() -> PathBuf {
    data_on(OS, env::home_dir().as_deref(), variable)
}

fn data_on(
    system: &str,
    home: Option<&Path>,
    variable: impl Fn(&str) -> Option<PathBuf>,
) -> PathBuf {
    let in_home = |path: &str| home.map(|home| home.join(path));
    let xdg = in_home(".local/share");
    let data = variable("XDG_DATA_HOME").or_else(|| match system {
        // Earlier releases used it on every system.
        _ if xdg.as_ref().is_some_and(|it| it.join("hamlet").is_dir()) => xdg,
        // Not the roaming profile, which would copy a peer's key to other machines.
        "windows" => variable("LOCALAPPDATA").or_else(|| in_home(r"AppData\Local")),
        "macos" => in_home("Library/Application Support"),
        _ => xdg,
    });
    data.unwrap_or_default().join("hamlet")
}

/// The folder in an environment variable. The XDG Base Directory Specification says to ignore a relative path.
fn variable(name: &str) -> Option<PathBuf> {
    env::var_os(name)
        .map(PathBuf::from)
        .filter(|path| path.is_absolute())
}

/// Where to try to start mpv or VLC: on `PATH`, and where their installers put them.
pub fn player(name: &str) -> Vec<PathBuf> {
    let mut paths = vec![name.into()];
    match (OS, name) {
        ("macos", "mpv") => paths.push("/Applications/mpv.app/Contents/MacOS/mpv".into()),
        ("macos", "vlc") => paths.push("/Applications/VLC.app/Contents/MacOS/VLC".into()),
        ("windows", "vlc") => {
            let folders = ["ProgramFiles", "ProgramFiles(x86)"]
                .into_iter()
                .filter_map(variable);
            paths.extend(folders.map(|folder| folder.join(r"VideoLAN\VLC\vlc.exe")));
        }
        _ => {}
    }
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_system_has_its_data_folder_unless_there_is_an_older_one() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path();
        let found = |set: &str| {
            let variable = |name: &str| (name == set).then(|| home.join("set"));
            ["linux", "macos", "windows"].map(|system| data_on(system, Some(home), variable))
        };
        let within = |folders: [&str; 3]| folders.map(|it| home.join(it).join("hamlet"));
        assert_eq!(
            found("LOCALAPPDATA"),
            within([".local/share", "Library/Application Support", "set"])
        );
        std::fs::create_dir_all(home.join(".local/share/hamlet")).unwrap();
        assert_eq!(found("LOCALAPPDATA"), within([".local/share"; 3]));
        assert_eq!(found("XDG_DATA_HOME"), within(["set"; 3]));
    }
}
