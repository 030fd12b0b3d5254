"""Builds a Linux wheel of a release: python3 scripts/wheel.py CONTENT NODE FOLDER VERSION PROCESSOR

CONTENT is the output of deploy/pack.sh. NODE is an npm package with the Node binary for PROCESSOR,
x64 or arm64. The wheel includes it, and installs offline.
"""
import base64
import hashlib
import json
import os
import sys
import zipfile

from content import FIXED_DATE, files

content, node, folder, version, processor = sys.argv[1:]
platform = {"x64": "manylinux_2_28_x86_64", "arm64": "manylinux_2_28_aarch64"}[processor]
with open(os.path.join(content, "package.json")) as file:
    homepage = json.load(file).get("homepage")
package, info = "murmuration_cluster", f"murmuration_cluster-{version}.dist-info"

MAIN = '''"""Runs murmur with the bundled Node."""
import os
import sys


def main():
    home = os.path.dirname(__file__)
    node = os.path.join(home, "bin", "node")
    args = [node, os.path.join(home, "dist", "murmur.js"), *sys.argv[1:]]
    os.execv(node, args)
'''

# The wheel is installed with a server's own Python, which only starts Node, so it accepts old versions.
METADATA = f"""Metadata-Version: 2.1
Name: murmuration-cluster
Version: {version}
Summary: A leaderless cluster manager: gossip, failure detection, a token ring, no leader
License: MIT
Requires-Python: >=3.8
"""
METADATA += f"Home-page: {homepage}\n" if homepage else ""

WHEEL = f"Wheel-Version: 1.0\nGenerator: murmuration\nRoot-Is-Purelib: false\nTag: py3-none-{platform}\n"
SCRIPTS = "[console_scripts]\nmurmur = murmuration_cluster:main\n"


rows = []
target = os.path.join(folder, f"murmuration_cluster-{version}-py3-none-{platform}.whl")
with zipfile.ZipFile(target, "w", zipfile.ZIP_DEFLATED) as wheel:

    def write(path, data):
        entry = zipfile.ZipInfo(path, FIXED_DATE)
        entry.compress_type = zipfile.ZIP_DEFLATED
        entry.external_attr = (0o100755 if path.endswith("/bin/node") else 0o100644) << 16
        wheel.writestr(entry, data)

    def add(path, data):
        name = path.replace(os.sep, "/")
        write(name, data)
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
        rows.append(f"{name},sha256={digest},{len(data)}")

    def copy(path, place, source=content):
        with open(os.path.join(source, path), "rb") as file:
            add(os.path.join(place, os.path.basename(path)), file.read())

    for path in files(content):
        if "/prebuilds/" not in path or f"/prebuilds/linux-{processor}/" in path:
            copy(path, os.path.join(package, os.path.dirname(path)))
    for path in ("bin/node", "LICENSE"):
        copy(path, f"{package}/bin", node)
    # pip installs these in the environment's share/murmuration.
    for path in ("deploy/murmur.service", "examples/agent.yaml"):
        copy(path, f"murmuration_cluster-{version}.data/data/share/murmuration")
    add(f"{package}/__init__.py", MAIN.encode())
    add(f"{info}/METADATA", METADATA.encode())
    add(f"{info}/WHEEL", WHEEL.encode())
    add(f"{info}/entry_points.txt", SCRIPTS.encode())
    rows.append(f"{info}/RECORD,,")
    write(f"{info}/RECORD", "\n".join(rows) + "\n")
