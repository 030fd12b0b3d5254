/** Measures how long gossip takes to reach every node, by cluster size and fan-out. */
import { sweep } from 'murmuration-cluster/simulate'

const groups = await sweep({
  scenario: 'convergence',
  vary: { nodes: [5, 15], gossipFanout: [1, 3] },
  seeds: [1, 2],
})
for (const { parameters, measures } of groups) {
  const { factLastMs, factHops } = measures
  console.log(parameters, `${factLastMs?.mean.toFixed(1)} ms, ${factHops?.mean} hops`)
}
