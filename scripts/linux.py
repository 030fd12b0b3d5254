"""Builds the Linux archive, .deb and .rpm of a release.

    python3 scripts/linux.py [--only=archive|deb|rpm] CONTENT NODE FOLDER VERSION PROCESSOR

CONTENT is the output of deploy/pack.sh, with completion scripts and a manual page in share/. NODE
is an npm package with the Node binary for PROCESSOR, x64 or arm64. The archive runs from any
directory. The .deb and the .rpm install the same files in /usr/lib/murmur; the .rpm is built only
if rpmbuild is available.

DEBFULLNAME and DEBEMAIL name the maintainer of the .deb.

nfpm could write both packages, but `npm run package` would then need Go or access to GitHub.
"""
import calendar
import email.utils
import gzip
import hashlib
import io
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile

from content import FIXED_DATE, files

arguments = sys.argv[1:]
formats = [arguments.pop(0).split("=")[1]] if arguments[0].startswith("--only=") else ["archive", "deb", "rpm"]
content, node, folder, version, processor = arguments
debian, redhat = {"x64": ("amd64", "x86_64"), "arm64": ("arm64", "aarch64")}[processor]
name = f"murmur-{version}-linux-{processor}"
time = calendar.timegm(FIXED_DATE)
# dpkg and rpm sort a version with "~" before the release that it precedes.
package_version = version.replace("-", "~")
maintainer = email.utils.formataddr(
    (os.environ.get("DEBFULLNAME", "Murmuration contributors"), os.environ.get("DEBEMAIL", "maintainers@murmuration.invalid"))
)
SUMMARY = "cluster manager without a leader: gossip, failure detection, a token ring"

# glibc's dynamic loader. If it is missing, the shell only reports Node as "not found".
LOADER = {"x64": "/lib64/ld-linux-x86-64.so.2", "arm64": "/lib/ld-linux-aarch64.so.1"}[processor]

LAUNCHER = f"""#!/bin/sh
# Runs murmur with the bundled Node, or with the system's Node if the bundled one cannot run.
home=$(dirname "$(dirname "$(readlink -f "$0")")")
node=$home/lib/node
if [ ! -e {LOADER} ]; then
  fail() {{ echo "murmur: $*" >&2; exit 1; }}
  [ "$(uname -m)" = {redhat} ] ||
    fail "This build is for {redhat}, but this host is $(uname -m). Install the build for this architecture instead."
  node=$(command -v node) ||
    fail 'The bundled Node needs glibc, which this host does not have. Install Node 26.15 or later from your distribution and run the command again.'
fi
exec "$node" "$home/dist/murmur.js" "$@"
"""

THIRD_PARTY_NOTICE = """
Node's licence is in /usr/lib/murmur/lib/LICENSE. The licences of bundled packages are in
/usr/lib/murmur/dist/LICENSES.txt, and those of other dependencies are in their folders in /usr/lib/murmur/node_modules.
"""

# With a mere Depends, dpkg would stop the agent and unpack a Node that cannot start.
CONTROL = f"""Package: murmur
Version: {package_version}
Architecture: {debian}
Maintainer: {maintainer}
Installed-Size: {{size}}
Section: admin
Priority: optional
Pre-Depends: libatomic1
Depends: libc6 (>= 2.28), libstdc++6 (>= 8), passwd
Description: {SUMMARY}
 One agent runs on each host. The agents find each other, notice when one dies,
 and agree on which of them owns which data. Node is included.
"""

CHANGELOG = f"""murmur ({package_version}) unstable; urgency=medium

  * See /usr/lib/murmur/CHANGELOG.md.

 -- {maintainer}  {email.utils.formatdate(time).replace("-0000", "+0000")}
"""

# Deliberate departures from Debian's policy, for lintian.
LINTIAN_OVERRIDES = """# Node and LevelDB are their makers' builds, unmodified.
murmur: embedded-library
murmur: unstripped-binary-or-object
murmur: hardening-no-pie
murmur: shared-library-lacks-prerequisites
# npm packages are included as they were published.
murmur: embedded-javascript-library
murmur: script-not-executable
# An upgrade must drain and stop a running agent, whatever policy-rc.d allows.
murmur: maintainer-script-calls-systemctl
"""

SPEC = f"""Name: murmur
Version: {package_version}
Release: 1
Summary: {SUMMARY}
License: MIT
AutoReqProv: no
Requires: glibc >= 2.28, libatomic, libstdc++ >= 8, shadow-utils
%description
One agent runs on each host. The agents find each other, notice when one dies, and agree on which of them owns which
data. Node is included.
"""

# For each maintainer script, the `case` branch that maps its argument to a step of
# deploy/package.sh.
DEB_STEPS = {
    "preinst": "upgrade) set -- stop",
    "postinst": "configure | abort-upgrade) set -- start",
    "prerm": "remove) set -- remove",
    "postrm": "purge) set -- purge",
}
RPM_STEPS = {"pre": "2) set -- stop", "post": "*) set -- start", "preun": "0) set -- remove"}


def read(*path):
    with open(os.path.join(*path), "rb") as file:
        return file.read()


def installed_files():
    """Yields (path, data) for the files that every archive and package has."""
    own = f"/prebuilds/linux-{processor}/"
    for path in files(content):
        if "/prebuilds/" not in path or own in path:
            yield path, read(content, path)
    yield "lib/LICENSE", read(node, "LICENSE")
    yield "bin/murmur", LAUNCHER.encode()
    yield "lib/node", read(node, "bin/node")


def package_files(completions):
    """Yields (path, data) for the files that a .deb or .rpm installs."""
    for path, data in installed_files():
        # Dependencies ship their development settings, and LevelDB also a build for musl.
        if not os.path.basename(path).startswith(".") and not path.endswith(".musl.node"):
            yield f"usr/lib/murmur/{path}", data
    yield "usr/lib/systemd/system/murmur.service", read(content, "deploy/murmur.service")
    yield "usr/share/man/man1/murmur.1.gz", gzip.compress(read(content, "share/murmur.1"), mtime=0)
    yield "usr/share/bash-completion/completions/murmur", read(content, "share/murmur.bash")
    yield f"usr/share/zsh/{completions}/_murmur", read(content, "share/murmur.zsh")
    yield "usr/share/fish/vendor_completions.d/murmur.fish", read(content, "share/murmur.fish")
    yield "usr/share/doc/murmur/copyright", read(content, "LICENSE") + THIRD_PARTY_NOTICE.encode()


def create_tarball(entries, links={}, directories=()):
    """Returns a reproducible .tar.gz, in which directories precede their contents."""
    bytes = io.BytesIO()
    known = set()
    with gzip.GzipFile(fileobj=bytes, mode="wb", compresslevel=6, mtime=0) as zipped:
        with tarfile.open(fileobj=zipped, mode="w", format=tarfile.GNU_FORMAT) as tar:

            def add(path, kind, mode, data=b"", target=""):
                parts = path.split("/")
                for i in range(1, len(parts)):
                    above = "/".join(parts[:i])
                    if above not in known and above != ".":
                        known.add(above)
                        add(above, tarfile.DIRTYPE, 0o755)
                entry = tarfile.TarInfo(path)
                entry.type, entry.mode, entry.mtime = kind, mode, time
                entry.size, entry.linkname = len(data), target
                tar.addfile(entry, io.BytesIO(data))

            for path, data in entries:
                runs = data.startswith(b"#!/bin/sh") or path.endswith("/lib/node")
                add(path, tarfile.REGTYPE, 0o755 if runs else 0o644, data)
            for path, target in links.items():
                add(path, tarfile.SYMTYPE, 0o777, target=target)
            for path in directories:
                add(path, tarfile.DIRTYPE, 0o755)
    return bytes.getvalue()


def maintainer_script(step):
    """Returns deploy/package.sh, modified to run only the given step."""
    body = read(content, "deploy/package.sh").decode()
    return body.replace("\nset -eu\n", f"\nset -eu\ncase $1 in {step} ;; *) exit 0 ;; esac\n", 1)


def create_package_tarball(entries, directories=()):
    """Returns the files of a .deb or .rpm as a .tar.gz, with a link to the command."""
    links = {"./usr/bin/murmur": "../lib/murmur/bin/murmur"}
    return create_tarball(((f"./{path}", data) for path, data in entries), links, directories)


def build_deb():
    """Yields a .deb in chunks: an ar archive with three members."""
    entries = [
        *package_files("vendor-completions"),
        # deploy/package.sh copies it to /etc. If it were a conffile, a change to it would make dpkg
        # ask a question while the agent is stopped, and fail if nobody answers.
        ("usr/lib/murmur/share/agent.yaml", read(content, "examples/agent.yaml")),
        ("usr/share/doc/murmur/changelog.gz", gzip.compress(CHANGELOG.encode(), mtime=0)),
        ("usr/share/lintian/overrides/murmur", LINTIAN_OVERRIDES.encode()),
    ]
    size_kib = sum((len(data) + 1023) // 1024 for _, data in entries)
    checksums = [f"{hashlib.md5(data).hexdigest()}  {path}\n" for path, data in entries]
    control = {
        "control": CONTROL.replace("{size}", str(size_kib)),
        "md5sums": "".join(checksums),
    }
    for name, step in DEB_STEPS.items():
        control[name] = maintainer_script(step)
    members = {
        "debian-binary": b"2.0\n",
        "control.tar.gz": create_tarball((f"./{name}", text.encode()) for name, text in control.items()),
        # Without the directory, an upgrade from a package that had it warns that dpkg could not delete it.
        "data.tar.gz": create_package_tarball(entries, ["./etc/murmur"]),
    }
    yield b"!<arch>\n"
    for name, data in members.items():
        yield f"{name:<16}{time:<12}{0:<6}{0:<6}{'100644':<8}{len(data):<10}`\n".encode()
        yield data + b"\n" * (len(data) % 2)


def build_rpm(data, target):
    work = tempfile.mkdtemp()
    spec = [SPEC, "%install", f"tar -xzf {work}/data.tar.gz -C %{{buildroot}}"]
    for name, step in RPM_STEPS.items():
        spec += [f"%{name}", maintainer_script(step).replace("%", "%%")]
    spec += ["%files", "/usr/lib/murmur", "/usr/bin/murmur", "/usr/lib/systemd/system/murmur.service"]
    spec += ["%dir /etc/murmur", "%config(noreplace) /etc/murmur/agent.yaml", "/usr/share/*/*murmur*"]
    spec += ["/usr/share/*/*/*murmur*"]
    for name, content in {"data.tar.gz": data, "murmur.spec": "\n".join(spec).encode() + b"\n"}.items():
        with open(os.path.join(work, name), "wb") as file:
            file.write(content)
    settings = {
        "_topdir": work,
        "_rpmdir": work,
        "_rpmfilename": "murmur.rpm",
        "_buildhost": "localhost",
        "_binary_payload": "w6.gzdio",
        "_build_id_links": "none",
        "__os_install_post": "%{nil}",
        "debug_package": "%{nil}",
        "use_source_date_epoch_as_buildtime": "1",
        "clamp_mtime_to_source_date_epoch": "1",
    }
    flags = [part for name, value in settings.items() for part in ("--define", f"{name} {value}")]
    call = ["rpmbuild", "-bb", "--quiet", "--target", f"{redhat}-linux", *flags, f"{work}/murmur.spec"]
    subprocess.run(call, check=True, env={**os.environ, "SOURCE_DATE_EPOCH": str(time)}, stdout=subprocess.DEVNULL)
    shutil.move(os.path.join(work, "murmur.rpm"), target)
    shutil.rmtree(work)


def write(name, parts):
    with open(os.path.join(folder, name), "wb") as file:
        file.writelines(parts)


def build_archive():
    shared = [("share/agent.yaml", "examples/agent.yaml"), ("share/murmur.service", "deploy/murmur.service")]
    entries = [*installed_files(), *((path, read(content, source)) for path, source in shared)]
    return create_tarball((f"{name}/{path}", data) for path, data in entries)


if "archive" in formats:
    write(f"{name}.tar.gz", [build_archive()])
if "deb" in formats:
    write(f"murmur_{version}_{debian}.deb", build_deb())
if "rpm" in formats and shutil.which("rpmbuild"):
    settings = ("etc/murmur/agent.yaml", read(content, "examples/agent.yaml"))
    data = create_package_tarball([*package_files("site-functions"), settings])
    build_rpm(data, os.path.join(folder, f"murmur-{version}-1.{redhat}.rpm"))
