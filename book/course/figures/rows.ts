/** Figures of chapters 25 to 29.1. */
import type { Series } from '../../../simulations/lessons/plot.js'
import { additions } from '../chapters/29.1.js'
import { findLeader } from '../chapters/29.js'
import { Clients } from '../clients.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'
import { stageIn } from '../given/ring.js'
import { curves, lanes, reigns, turnsOf, type Figures } from './draw.js'

const FAR = { delay: { kind: 'uniform', from: 40, to: 80 } } as const
const OLDS = ['n1', 'n2', 'n3']
const NEWS = ['n4', 'n5', 'n6']

/** 300 rows are on the first three of six nodes, and the ring is asked to move to the others. */
function moving(cluster: MakeCluster, seed: number): { nodes: Cluster; clients: Clients } {
  const nodes = cluster(6, seed, { link: FAR })
  const clients = new Clients(nodes, seed)
  clients.change('n1', OLDS)
  nodes.run(8000)
  clients.write(OLDS, 3000, 10)
  nodes.run(1000)
  clients.change('n1', NEWS)
  return { nodes, clients }
}

/** How many of 60 rows n3 lacks after it was down for them. */
function catchingUp(cluster: MakeCluster, seed: number, name: string, hasHints: boolean): Series {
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
      'How long each write takes while one message in five is lost',
      ['asked at second', 'milliseconds'],
      [{ name: 'a write', as: 'dots', points }],
      [{ x: 3, label: 'n2 dies' }],
    )
  },

  26: ({ cluster }, seed) => {
    const { nodes } = moving(cluster, seed)
    const from = nodes.now
    nodes.run(6000)
    return curves(
      'What three new copies fetch, page by page',
      ['seconds', 'kB fetched'],
      NEWS.map((name) => {
        let sum = 0
        const pages = nodes.messages.filter(
          ({ at, to, text }) => at >= from && to === name && text.startsWith('copying '),
        )
        const points = pages.map(
          ({ at, text }) => [(at - from) / 1000, (sum += text.length) / 1000] as const,
        )
        return { name, as: 'steps', points: [[0, 0], ...points, [6, sum / 1000]] }
      }),
    )
  },

  27: ({ cluster }, seed) => {
    const { nodes, clients } = moving(cluster, seed)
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
      title: 'To whom n1 sends writes and reads, stage by stage, while all rows move',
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
      'What is sent until a copy has the 60 rows that it missed',
      ['seconds since it is back', 'kB sent'],
      [
        catchingUp(cluster, seed, 'hints and tree', true),
        catchingUp(cluster, seed, 'the tree alone', false),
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
      title: 'A leader is cut off, twice: each time it stops before the next one begins',
      states: ['leads'],
      lanes: nodes.names.map((name) => [name, reigns(nodes, name, 'token')]),
      to: 24,
      axis: 'seconds',
      marks: [4, 14].map((x) => ({ x, label: 'cut off' })),
    })
  },

  29.1: (subject, seed) => {
    const lost = (name: string, shown: (token: number) => number): Series => ({
      name,
      as: 'steps',
      points: additions(subject, seed, shown).course.map(([at, count]) => [at / 1000, count]),
    })
    return curves(
      'Additions that are lost when leaders wake up late',
      ['seconds', 'additions lost'],
      [lost('with tokens', (token) => token), lost('without', () => 1)],
    )
  },
}
