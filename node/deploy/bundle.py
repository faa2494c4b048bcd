"""Packs built programs as an archive each, and as one wheel: bundle.py BUILT VERSION SYSTEM WHEEL-PLATFORM FOLDER."""

import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[2]
METADATA = """\
Metadata-Version: 2.4
Name: hamlet-cli
Version: {}
Summary: The programs hamlet and hamlet-lab: peer-to-peer live video that tolerates Byzantine peers and churn
License-Expression: MIT OR Apache-2.0
"""
# For a double click. The window stays open, so that an error can be read.
GO_LIVE = b'@"%~dp0hamlet.exe" live --open %*\r\n@pause\r\n'


def copy(files: list[Path], folder: Path) -> None:
    folder.mkdir(parents=True)
    for file in files:
        shutil.copy(file, folder)


def archive(program: Path, licences: list[Path], path: Path) -> None:
    with TemporaryDirectory() as work:
        inside = Path(work, path.name)
        copy([program, ROOT / "README.md", *licences], inside)
        shutil.copytree(ROOT / "docs", inside / "docs")
        if program.name == "hamlet.exe":
            (inside / "go-live.cmd").write_bytes(GO_LIVE)
        shutil.make_archive(str(path), "zip" if program.suffix else "gztar", work, path.name, owner="root")


def wheel(programs: list[Path], licences: list[Path], version: str, platforms: str, folder: str) -> None:
    with TemporaryDirectory() as work:
        info = Path(work, f"hamlet_cli-{version}.dist-info")
        copy(programs, info.with_suffix(".data") / "scripts")
        copy(licences, info / "licenses")
        (info / "METADATA").write_text(METADATA.format(version))
        tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms.split("."))
        (info / "WHEEL").write_text(f"Wheel-Version: 1.0\nGenerator: hamlet\nRoot-Is-Purelib: false\n{tags}")
        subprocess.run(["wheel", "pack", "--dest-dir", folder, work], check=True)


def main(built: str, version: str, system: str, platforms: str, folder: str) -> None:
    programs = [Path(built, name + (".exe" if "windows" in system else "")) for name in ("hamlet", "hamlet-lab")]
    licences = [*ROOT.glob("LICENSE-*"), Path(built, "THIRD-PARTY.txt")]
    for program in programs:
        archive(program, licences, Path(folder, f"{program.stem}-{version}-{system}"))
    wheel(programs, licences, version, platforms, folder)


if __name__ == "__main__":
    main(*sys.argv[1:])
