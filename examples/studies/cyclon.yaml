# For cyclon.mjs: the views mix for thirty cycles, and then half of all nodes fail.
nodes: { count: 1000, racks: 2 }
settled: true
graph: { kind: random, picks: 20 }
steps:
  - { at: 30 s, fault: { kind: outage, nodes: [rack2] } }
duration: 90 s
