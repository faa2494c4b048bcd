"""Prints the licences of the crates in a program: licences.py TARGET [OPTIONS OF cargo tree]."""

import json
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

LICENCE_FILE = re.compile(r"(licen[sc]e|copying|copyright|notice|unlicense)(?!.*\.(rs|py|sh|go)$)", re.IGNORECASE)
RUNTIMES = """\
Hamlet contains the Rust standard library (MIT OR Apache-2.0), and the crates below. Their sources are at
https://crates.io. A crate that ships no licence file is under the standard text of the licence that it names.
"""


def output(*words: str) -> str:
    return subprocess.check_output(words, text=True)


def c_runtime(target: str) -> dict[str, Path]:
    """The licence of the C runtime that is linked in, of which zig has a copy."""
    libc = next(Path(sys.prefix).glob("lib/*/site-packages/ziglang/lib/libc"))
    if target.endswith("musl"):
        return {"musl": libc / "musl/COPYRIGHT", "LLVM libunwind": libc / "../libunwind/LICENSE.TXT"}
    return {"MinGW-w64": libc / "mingw/COPYING"} if "windows" in target else {}


def main(target: str, *options: str) -> None:
    tree = output("cargo", "tree", "--locked", "--target", target, "-enormal,no-proc-macro", "--prefix=none", *options)
    used = {" ".join(line.split()[:2]) for line in tree.splitlines()}
    manifest = options if "--manifest-path" in options else ()
    users = defaultdict(list, {file.read_text(): [name] for name, file in c_runtime(target).items()})
    print(RUNTIMES)
    for crate in json.loads(output("cargo", "metadata", "--locked", "--format-version=1", *manifest))["packages"]:
        name = f"{crate['name']} v{crate['version']}"
        if name not in used or not crate["source"]:
            continue
        print(f"{name}: {crate['license'] or crate['license_file']}", *crate["authors"], sep="; ")
        files = Path(crate["manifest_path"]).parent.rglob("*")
        texts = {it.read_text(errors="replace") for it in files if LICENCE_FILE.match(it.name) and it.is_file()}
        for text in sorted(texts):
            users[text].append(name)
    for text, names in users.items():
        print("", "=" * 80, *names, "", text, sep="\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
