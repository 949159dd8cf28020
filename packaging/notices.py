"""Prints the parts of the program for a target, and the texts of their licences.

    packaging/notices.py x86_64-unknown-linux-gnu
"""

import json
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

LICENCE_FILE = re.compile(r"licen[cs]e|copying|notice|unlicense", re.IGNORECASE)

INTRODUCTION = """\
pd is licensed under the MIT License or the Apache License 2.0, at your option. It includes the Rust standard library (under
the same two licenses), SQLite and the IANA time zone database (both in the public domain), and the Rust crates listed below.
The crates are unmodified, and their source code is published under these names and versions.
"""


@dataclass
class Crate:
    name: str
    version: str
    licence: str
    directory: Path

    def texts(self) -> list[str]:
        """Also those of the C libraries that it bundles, one directory further down."""
        files = sorted([*self.directory.glob("*"), *self.directory.glob("*/*")])
        licences = [file for file in files if file.is_file() and LICENCE_FILE.match(file.name)]
        return [file.read_text(errors="replace").strip() for file in licences]


def cargo(*arguments: str) -> str:
    return subprocess.run(["cargo", *arguments, "--locked"], check=True, stdout=subprocess.PIPE, text=True).stdout


def linked_crates(target: str) -> list[Crate]:
    tree = cargo("tree", "--package=pd", "--edges=normal,no-proc-macro", "--prefix=none", f"--target={target}")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    packages = json.loads(cargo("metadata", "--format-version=1", f"--filter-platform={target}"))["packages"]
    return [
        Crate(package["name"], package["version"], package["license"], Path(package["manifest_path"]).parent)
        for package in packages
        if package["source"] and (package["name"], f"v{package['version']}") in linked
    ]


def main() -> None:
    crates = linked_crates(sys.argv[1])
    print(INTRODUCTION)
    users: dict[str, list[str]] = {}
    for crate in crates:
        texts = crate.texts()
        print(f"{crate.name} {crate.version}: {crate.licence}{'' if texts else ' (no license text included)'}")
        for text in dict.fromkeys(texts):
            users.setdefault(text, []).append(crate.name)
    for text, names in users.items():
        print(f"\n{'=' * 80}\n{', '.join(names)}\n\n{text}")


if __name__ == "__main__":
    main()
