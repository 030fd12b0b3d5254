"""Lists the files that every release package has: the command, licences and dependencies."""
import os

# A fixed timestamp for all archives, so that builds are reproducible.
FIXED_DATE = (2020, 1, 1, 0, 0, 0)


def files(content):
    """Yields the paths to package from a folder made by deploy/pack.sh, in a fixed order."""
    for name in ("LICENSE", "package.json"):
        yield name
    for top in ("dist", "node_modules"):
        for place, folders, names in os.walk(os.path.join(content, top)):
            folders.sort()
            for name in sorted(names):
                path = os.path.relpath(os.path.join(place, name), content)
                if not os.path.islink(os.path.join(content, path)) and not name.endswith((".d.ts", ".map")):
                    yield path
