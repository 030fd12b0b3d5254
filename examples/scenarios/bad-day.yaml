# A bad day in two datacenters. Run it: murmur simulate examples/scenarios/bad-day.yaml --seed 3
# Times count from the start. They are milliseconds, or strings such as 250 ms, 20 s or 1.5 min.
name: bad-day

# A node count is enough (n1, n2, ...). List the nodes to set datacenters and racks.
nodes:
  - { name: a1, dc: east, rack: r1 }
  - { name: a2, dc: east, rack: r2 }
  - { name: a3, dc: east, rack: r3 }
  - { name: b1, dc: west, rack: r1 }
  - { name: b2, dc: west, rack: r2 }
  - { name: b3, dc: west, rack: r3, startAt: null } # started by a step below

# Without `between` a link applies to all nodes; later entries win.
links:
  - link: { delay: { kind: uniform, from: 0.2, to: 0.8 } }
  - between: [east, west]
    link: { delay: { kind: lognormal, median: 35 ms, sigma: 0.2 }, loss: 0.005 }

# The profile, and any setting of docs/settings.md.
settings: { profile: lan, suspicionFactor: 2, minProbeTimeout: 300 }

steps:
  - { at: 10 s, fault: { kind: start, nodes: [b3] } }
  - { at: 20 s, fault: { kind: crash, nodes: [a3] } }
  - { at: 35 s, fault: { kind: restart, nodes: [a3], disk: kept } }
  - { at: 50 s, fault: { kind: stall, nodes: [b1], span: 2 s } }
  - { at: 60 s, fault: { kind: partition, sides: [[b1, b2, b3]], span: 30 s } }
  - { at: 100 s, fault: { kind: publish, node: a1, key: colour, value: green } }
  - { at: 110 s, fault: { kind: leave, nodes: [b2] } }

# The recovery period after the last fault. All nodes must agree by its end.
recoveryPhase: 30 s
