# For hyparview.mjs: all nodes join, and shuffle for ten cycles. Then many crash, and the others broadcast.
nodes: 300
settled: true
steps:
  - { at: 10 s, fault: { kind: crash, nodes: 50% } }
workload: { at: 10 s, every: 100 ms, count: 100 }
duration: 20 s
