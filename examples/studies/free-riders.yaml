# For free-riders.mjs: honest nodes publish twenty updates.
nodes: 300
settled: true
groups: { rider: 20%, honest: rest }
workload: { at: 1 s, every: 100 ms, count: 20, from: [honest] }
duration: 4 s
