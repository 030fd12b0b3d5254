# For rumor.mjs. With k = 5, eight runs miss about 400 nodes in all, which is enough for a steady mean.
nodes: 20000
settled: true
duration: 60 s
