#!/usr/bin/env python3
"""Shows that a static program with `cli/nss` survives a look-up of its own host name.

A small program stands for `stemedb`, whose static build takes a quarter of an hour. It runs in
namespaces of its own, without a network, with the `nsswitch.conf` of Fedora's kind. Needs root,
rustc, and libnss-myhostname: installed, or in a folder in LD_LIBRARY_PATH.
"""

import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MAIN = """
fn main() {
    if std::env::args().any(|word| word == "built-in") {
        use_built_in_services();
    }
    let look_up = || for host in ["db-1:1", "db-2:1"] {
        let found = std::net::ToSocketAddrs::to_socket_addrs(host);
        println!("{:?}", found.ok().and_then(|mut all| all.next()));
    };
    std::thread::spawn(look_up).join().unwrap();
}
"""
FILES = {
    "nsswitch.conf": "hosts: files myhostname dns\n",
    "hosts": "127.0.0.2 db-2\n",
    "resolv.conf": "nameserver 127.0.0.1\n",
}


def look_up(folder: str, services: str) -> subprocess.CompletedProcess[str]:
    mounts = [f"mount --bind {name} /etc/{name}" for name in FILES]
    script = " && ".join([*mounts, "hostname db-1", f"exec ./main {services}"])
    command = ["unshare", "--mount", "--uts", "--net", "sh", "-c", script]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=60)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        source = (ROOT / "cli/nss/src/lib.rs").read_text() + MAIN
        for name, text in (FILES | {"main.rs": source}).items():
            Path(folder, name).write_text(text)
        flags = ["--edition=2024", "-Ctarget-feature=+crt-static", f"--out-dir={folder}"]
        subprocess.run(["rustc", *flags, f"{folder}/main.rs"], cwd=ROOT, check=True)
        plain = look_up(folder, "all")
        guarded = look_up(folder, "built-in")
    if guarded.returncode != 0 or guarded.stdout.split() != ["None", "Some(127.0.0.2:1)"]:
        sys.exit(f"with the built-in services: {guarded}")
    if plain.stdout == guarded.stdout:
        sys.exit("this shows nothing, since no module was loaded: install libnss-myhostname")
    print(f"with the machine's modules: status {plain.returncode}; with the built-in services: 0")


if __name__ == "__main__":
    main()
