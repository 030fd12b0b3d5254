/** Figures of chapters 25 to 29.1. */
import type { Series } from '../../../simulations/lessons/plot.ts'
import { runIncrements } from '../chapters/29.1.ts'
import { findLeader } from '../chapters/29.ts'
import { Clients } from '../clients.ts'
import type { Cluster, MakeCluster } from '../given/cluster.ts'
import { stageIn } from '../given/ring.ts'
import { curves, lanes, reigns, turnsOf, type Figures } from './draw.ts'

const SLOW_LINK = { delay: { kind: 'uniform', from: 40, to: 80 } } as const
const OLD_MEMBERS = ['n1', 'n2', 'n3']
const NEW_MEMBERS = ['n4', 'n5', 'n6']

/** Writes 300 rows to the first three of six nodes, then requests a move to the others. */
function startMove(cluster: MakeCluster, seed: number): { nodes: Cluster; clients: Clients } {
  const nodes = cluster(6, seed, { link: SLOW_LINK })
  const clients = new Clients(nodes, seed)
  clients.change('n1', OLD_MEMBERS)
  nodes.run(8000)
  clients.write(OLD_MEMBERS, 3000, 10)
  nodes.run(1000)
  clients.change('n1', NEW_MEMBERS)
  return { nodes, clients }
}

/** Measures the repair traffic after n3 has missed 60 writes. */
function measureCatchUp(
  cluster: MakeCluster,
  seed: number,
  name: string,
  hasHints: boolean,
): Series {
  const nodes = cluster(3, seed)
  const keys = Array.from({ length: 60 }, (_, i) => `k${i}`)
  nodes.fault({ kind: 'crash', nodes: ['n3'] })
  for (const key of keys) nodes.ask('n1', 'rows', 'write', key, key, 'tea')
  nodes.run(4000)
  if (!hasHints) nodes.fault({ kind: 'restart', nodes: ['n1'], disk: 'kept' })
  const from = nodes.messages.length
  nodes.fault({ kind: 'start', nodes: ['n3'] })
  nodes.run(3000)
  let sum = 0
  const sent = nodes.messages.slice(from).filter(({ text }) => text.startsWith('repair '))
  const points = sent.map(
    ({ at, text }) => [(at - 4000) / 1000, (sum += text.length) / 1000] as const,
  )
  return { name, as: 'steps', points: [[0, 0], ...points, [3, sum / 1000]] }
}

export const ofRows: Figures = {
  25: ({ cluster }, seed) => {
    const nodes = cluster(3, seed, { link: { loss: 0.2 } })
    const asked = new Map<string, number>()
    for (let n = 0; n < 120; n++) {
      if (n === 60) nodes.fault({ kind: 'crash', nodes: ['n2'] })
      asked.set(`w${n}`, nodes.now)
      nodes.ask('n1', 'rows', 'write', `w${n}`, `k${n}`, 'tea')
      nodes.run(50)
    }
    nodes.run(3000)
    const points = nodes.told.flatMap(({ at, event }) => {
      const since = event.kind === 'acked' ? asked.get(event.id) : undefined
      return since === undefined ? [] : [[since / 1000, at - since] as const]
    })
    return curves(
      'Write latency with 20 % message loss',
      ['seconds', 'latency in ms'],
      [{ name: 'a write', as: 'dots', points }],
      [{ x: 3, label: 'n2 crashes' }],
    )
  },

  26: ({ cluster }, seed) => {
    const { nodes } = startMove(cluster, seed)
    const from = nodes.now
    nodes.run(6000)
    return curves(
      'Data streamed to three new replicas, page by page',
      ['seconds', 'kB received'],
      NEW_MEMBERS.map((name) => {
        let sum = 0
        const pages = nodes.messages.filter(
          ({ at, to, text }) => at >= from && to === name && text.startsWith('streaming '),
        )
        const points = pages.map(
          ({ at, text }) => [(at - from) / 1000, (sum += text.length) / 1000] as const,
        )
        return { name, as: 'steps', points: [[0, 0], ...points, [6, sum / 1000]] }
      }),
    )
  },

  27: ({ cluster }, seed) => {
    const { nodes, clients } = startMove(cluster, seed)
    const from = nodes.now
    clients.write(['n1'], 8000)
    const stages = turnsOf(nodes, 'n1', from, { state: undefined }, (event) =>
      event.kind === 'ring'
        ? { state: 'stage', label: String(stageIn(event.members) ?? 'settled') }
        : undefined,
    )
    const isSent = (word: string, name: string, i: number): boolean =>
      nodes.messages.some(({ at, to, text }) => {
        const second = (at - from) / 1000
        const isThen = second > Math.max(0, stages[i]?.at ?? 0) && second < (stages[i + 1]?.at ?? 8)
        return isThen && to === name && text.startsWith(`rows ${word} `)
      })
    return lanes({
      title: 'The replicas that n1 writes to and reads from in each stage of a move',
      states: ['written and read', 'only written', 'stage'],
      lanes: [
        ['ring', stages],
        ...nodes.names.map((name) => {
          const turns = stages.map(({ at }, i) => {
            const written = isSent('write', name, i) ? 'only written' : undefined
            return { at, state: isSent('read', name, i) ? 'written and read' : written }
          })
          return [name, turns] as const
        }),
      ],
      to: 8,
      axis: 'seconds',
    })
  },

  28: ({ cluster }, seed) =>
    curves(
      'Repair traffic for a replica that missed 60 writes',
      ['seconds since its restart', 'kB sent'],
      [
        measureCatchUp(cluster, seed, 'hints and tree', true),
        measureCatchUp(cluster, seed, 'tree only', false),
      ],
    ),

  29: ({ cluster }, seed) => {
    const nodes = cluster(3, seed)
    for (const from of [4000, 14_000]) {
      nodes.run(from - nodes.now)
      nodes.fault({ kind: 'partition', sides: [[findLeader(nodes)]], span: 6000 })
    }
    nodes.run(10_000)
    return lanes({
      title: 'Two leaders are partitioned: each steps down before its successor is elected',
      states: ['leads'],
      lanes: nodes.names.map((name) => [name, reigns(nodes, name, 'token')]),
      to: 24,
      axis: 'seconds',
      marks: [4, 14].map((x) => ({ x, label: 'partition' })),
    })
  },

  29.1: (subject, seed) => {
    const lost = (name: string, mapToken: (token: number) => number): Series => ({
      name,
      as: 'steps',
      points: runIncrements(subject, seed, mapToken).history.map(([at, count]) => [
        at / 1000,
        count,
      ]),
    })
    return curves(
      'Increments lost when paused leaders resume',
      ['seconds', 'increments lost'],
      [lost('with tokens', (token) => token), lost('without tokens', () => 1)],
    )
  },
}
