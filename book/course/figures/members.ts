/** Figures of chapters 17 to 20. */
import type { Millis } from '../../../src/base/machine.js'
import { listOf } from '../chapters/20.js'
import type { Cluster } from '../given/cluster.js'
import type { NodeEvent } from '../given/node.js'
import { Swim } from '../solution/swim.js'
import { counted, curves, type Figures } from './draw.js'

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
        nodes.run(12_000)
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
    const sick = ['n3', 'n4']
    const alone = cluster(20, seed, { parts: (start) => ({ swim: new Swim(start) }) })
    const runs = Object.entries({ 'with local health': cluster(20, seed), 'SWIM alone': alone })
    return curves(
      'False positives about healthy nodes, while two others are isolated for 8 s of every 10',
      ['seconds', 'false positives'],
      runs.map(([name, nodes]) => {
        nodes.run(20_000)
        nodes.fault({
          kind: 'intermittent stall',
          nodes: sick,
          stop: 8000,
          run: 2000,
          span: 60_000,
          scope: 'sockets',
        })
        nodes.run(60_000)
        const times = timesOf(
          nodes,
          (event) => event.kind === 'down' && !sick.map(nodes.addressOf).includes(event.peer),
        )
        return counted(name, times, 20_000, nodes.now)
      }),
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
