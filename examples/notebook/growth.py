"""Runs a simulator sweep and plots how failure detection time grows with cluster size.

    python3 growth.py
    python3 growth.py --nodes 10,30,100,300 --seeds 1-50 --murmur "node ../../dist/murmur.js"

Needs Python 3.15 and `murmur`; the plot also needs matplotlib. Each sweep is saved in its own
folder, whose name is printed. After Ctrl-C, the same command resumes the sweep.
"""

import argparse
import collections
import csv
import math
import pathlib
import shlex
import statistics
import subprocess

options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
options.add_argument("--nodes", default="10,30,100")
options.add_argument("--seeds", default="1-20")
options.add_argument("--murmur", default="murmur", help="the murmur command to run")
args = options.parse_args()

FOLDER = pathlib.Path(f"growth-{args.nodes}-seeds-{args.seeds}")
print(f"in {FOLDER}")

sweep = ["simulate", "detection", "--nodes", args.nodes, "--seeds", args.seeds, "--compare", "swim,lifeguard"]
subprocess.run([*shlex.split(args.murmur), *sweep, "--data", FOLDER], check=True, stdout=subprocess.DEVNULL)

# One row for each run. With pandas: runs = pandas.read_csv(FOLDER / "runs.csv")
with open(FOLDER / "runs.csv", newline="", encoding="utf-8") as file:
    runs = list(csv.DictReader(file))

seconds = collections.defaultdict(lambda: collections.defaultdict(list))
for run in runs:
    # The cell is empty if some node never learned of the crash. Omitting the run would flatter the protocol.
    milliseconds = float(run["detectionLastMs"] or math.inf)
    seconds[run["protocol"]][int(run["nodes"])].append(milliseconds / 1000)

print(f"{'protocol':12}{'nodes':>8}{'median':>9}{'worst':>9}")
for protocol, sizes in seconds.items():
    for nodes, times in sizes.items():
        print(f"{protocol:12}{nodes:8}{statistics.median(times):7.2f} s{max(times):7.2f} s")

try:
    from matplotlib import pyplot
except ImportError:
    raise SystemExit("To plot the results: pip install matplotlib") from None

figure, axes = pyplot.subplots(figsize=(7, 4), layout="constrained")
for protocol, sizes in seconds.items():
    [line] = axes.plot(sizes.keys(), [statistics.median(times) for times in sizes.values()], "o-", label=protocol)
    axes.fill_between(sizes.keys(), [min(t) for t in sizes.values()], [max(t) for t in sizes.values()], alpha=0.15, color=line.get_color())
axes.set(xscale="log", yscale="log", xlabel="nodes", ylabel="seconds until the last node knows of a crash")
sizes = sorted({int(run["nodes"]) for run in runs})
axes.set_xticks(sizes, [str(size) for size in sizes], minor=False)
axes.set_xticks([], minor=True)
axes.legend()
figure.savefig(FOLDER / "growth.png", dpi=200)
print(f"plot saved to {FOLDER / 'growth.png'}")
