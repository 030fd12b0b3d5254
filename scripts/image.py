"""Makes the output of `podman save` reproducible: python3 scripts/image.py SAVED FILE

podman writes the random IDs of its build containers into the image's config, and the image ID is
the checksum of that config. With those IDs removed, the same layers give the same image ID and the
same file.
"""
import calendar
import hashlib
import io
import json
import sys
import tarfile

from content import FIXED_DATE

with tarfile.open(sys.argv[1]) as saved, tarfile.open(sys.argv[2], "w", format=tarfile.GNU_FORMAT) as made:

    def add(name, size, file):
        entry = tarfile.TarInfo(name)
        entry.size, entry.mtime = size, calendar.timegm(FIXED_DATE)
        made.addfile(entry, file)

    [manifest] = json.load(saved.extractfile("manifest.json"))
    image = json.load(saved.extractfile(manifest["Config"]))
    for key in ("container", "container_config", "parent"):
        image.pop(key, None)
    image["config"].pop("Hostname", None)
    for step in image["history"]:
        step.pop("comment", None)
    description = json.dumps(image, sort_keys=True).encode()
    manifest["Config"] = f"{hashlib.sha256(description).hexdigest()}.json"
    for name in dict.fromkeys(manifest["Layers"]):
        add(name, saved.getmember(name).size, saved.extractfile(name))
    for name, data in {manifest["Config"]: description, "manifest.json": json.dumps([manifest]).encode()}.items():
        add(name, len(data), io.BytesIO(data))
