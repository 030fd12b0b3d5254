/** Figures of chapters 17 to 20. */
import type { Millis } from '../../../src/base/machine.ts'
import type { Series } from '../../../simulations/lessons/plot.ts'
import { listOf } from '../chapters/20.ts'
import type { Cluster } from '../given/cluster.ts'
import type { NodeEvent } from '../given/node.ts'
import { askPhi, PAUSING, runPauses, STEADY } from '../pauses.ts'
import { counted, curves, type Figures } from './draw.ts'

const SAMPLE_MS = 500
/** The phi of a dead member grows without limit, so the plot cuts it off. */
const MAX_PHI = 18

function timesOf({ told }: Cluster, isIt: (event: NodeEvent) => boolean): Millis[] {
  return told.filter(({ event }) => isIt(event)).map(({ at }) => at)
}

export const ofMembers: Figures = {
  17: ({ cluster }, seed) =>
    curves(
      'The number of nodes that have received an update',
      ['seconds', 'nodes reached'],
      [20, 60].map((count) => {
        const nodes = cluster(count, seed)
        nodes.run(10_000)
        nodes.ask('n5', 'facts', 'publish', 'load', 'high')
        nodes.run(16_000)
        const times = timesOf(nodes, (event) => event.kind === 'fact' && event.key === 'load')
        return counted(`of ${count}`, times, 10_000, nodes.now)
      }),
    ),

  18: ({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    nodes.run(10_000)
    nodes.fault({ kind: 'crash', nodes: ['n7'] })
    nodes.run(15_000)
    const times = timesOf(nodes, ({ kind }) => kind === 'down')
    return curves(
      'The number of nodes that have declared n7 down after its crash',
      ['seconds since the crash', 'nodes'],
      [counted('n7 declared down', times, 10_000, nodes.now)],
    )
  },

  19: ({ cluster }, seed) => {
    const samples: { at: number; name: string; phi: number }[] = []
    const nodes = runPauses(cluster, seed, (running, span) => {
      for (let left = span; left > 0; left -= SAMPLE_MS) {
        running.run(SAMPLE_MS)
        for (const name of [PAUSING, STEADY]) {
          const phi = Math.min(MAX_PHI, askPhi(running, name) || 0)
          samples.push({ at: running.now / 1000, name, phi })
        }
      }
    })
    const curveOf = (member: string, habit: string): Series => ({
      name: `${member} ${habit}`,
      points: samples.filter(({ name }) => name === member).map(({ at, phi }) => [at, phi]),
    })
    const verdicts = nodes.told.filter(({ by, event }) => by === 'n1' && event.kind === 'down')
    return curves(
      'The phi of two members as n1 computes it, and the times at which n1 marks one down',
      ['seconds', 'phi'],
      [curveOf(PAUSING, 'pauses'), curveOf(STEADY, 'crashes')],
      verdicts.map(({ at }) => ({ x: at / 1000, label: 'down' })),
    )
  },

  20: ({ cluster }, seed) => {
    const nodes = cluster(20, seed, { seeds: 2 })
    const looks = Array.from({ length: 48 }, () => {
      nodes.run(250)
      return { at: nodes.now / 1000, counts: nodes.names.map((name) => listOf(nodes, name).length) }
    })
    return curves(
      'The number of members that twenty nodes list after starting with two seeds',
      ['seconds', 'members listed'],
      [
        {
          name: 'the longest list',
          points: looks.map(({ at, counts }) => [at, Math.max(...counts)]),
        },
        { name: 'the shortest', points: looks.map(({ at, counts }) => [at, Math.min(...counts)]) },
      ],
    )
  },
}
