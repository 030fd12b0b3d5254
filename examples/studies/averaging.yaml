# For averaging.mjs: twenty cycles, in which each node has about forty neighbours.
nodes: 2000
settled: true
graph: { kind: random, picks: 20 }
links:
  - link: { loss: 0 }
duration: 20 s
