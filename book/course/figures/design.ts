/** Figures of Part II. */
import { bytes, designs } from '../chapters/11.ts'
import { throughDeath } from '../chapters/11.1.ts'
import { Forgetful } from '../chapters/16.ts'
import { clusterOf } from '../given/cluster.ts'
import { acceptorRestart } from '../rings.ts'
import type * as interfaces from '../solution/interfaces.ts'
import type * as judging from '../solution/checker.ts'
import type * as precedence from '../solution/precedence.ts'
import type { Slos } from '../solution/slos.ts'
import type * as staging from '../solution/stages.ts'
import { counted, curves, lanes, turnsOf, type Figures, type Turn } from './draw.ts'

export const ofDesign: Figures = {
  11: ({ file }, seed) => {
    const { slos } = file('slos') as { slos: Slos }
    const sizes = [8, 16, 32, 64]
    return curves(
      'Traffic per node in each design, by cluster size',
      ['nodes', 'bytes per second'],
      [
        ...designs.map(({ name, cluster }) => ({
          name,
          points: sizes.map((count) => [count, bytes(cluster, seed, count)] as const),
        })),
        { name: 'objective', points: sizes.map((count) => [count, slos.bytes] as const) },
      ],
    )
  },

  11.1: (_, seed) =>
    curves(
      'Completed writes with and without a leader, while a node crashes',
      ['seconds', 'completed writes'],
      [
        counted('no leader', throughDeath('none', seed), 0, 5000),
        counted('n1 leads', throughDeath('leader', seed), 0, 5000),
      ],
      [{ x: 1, label: 'n1 crashes' }],
    ),

  12: ({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    nodes.run(3000)
    nodes.fault({ kind: 'stall', nodes: ['n6'], span: 9000 })
    nodes.run(13_000)
    const peer = nodes.addressOf('n6')
    return lanes({
      title: 'The state of n6 as five nodes see it, while it pauses for nine seconds',
      states: ['up', 'down'],
      lanes: nodes.names
        .slice(0, 5)
        .map((name) => [
          name,
          turnsOf(nodes, name, 0, { state: 'up' }, (event) =>
            'peer' in event && event.peer === peer ? { state: event.kind } : undefined,
          ),
        ]),
      to: 16,
      axis: 'seconds',
      marks: [
        { x: 3, label: 'n6 pauses' },
        { x: 12, label: 'resumes' },
      ],
    })
  },

  13: async ({ file }) => {
    const log = new (file('interfaces') as typeof interfaces).Log()
    const add = (count: number): Promise<unknown> =>
      log.append(Array.from({ length: count }, () => Uint8Array.of(1)))
    const calls = {
      'add 3': () => add(3),
      'add 2': () => add(2),
      'trim 2': () => log.trim(2),
      'trim 5': () => log.trim(5),
      'add 1': () => add(1),
    }
    const after: [string, Turn[]][] = []
    for (const [name, call] of Object.entries(calls)) {
      await call()
      const turns: Turn[] = [{ at: 0, state: 'trimmed' }]
      for await (const { position } of log.read(log.first))
        turns.push({ at: position, state: 'retained', label: String(position) })
      after.push([name, [...turns, { at: log.next, state: undefined }]])
    }
    return lanes({
      title: 'The positions of a log after each of five calls',
      states: ['retained', 'trimmed'],
      lanes: after,
      to: 6,
      axis: [],
    })
  },

  14: ({ file }) => {
    const { merge } = file('precedence') as typeof precedence
    const rumor = (state: precedence.State, incarnation: number): precedence.Rumor => ({
      member: 'n7',
      generation: 1,
      incarnation,
      state,
    })
    const a = rumor('alive', 0)
    const b = rumor('suspect', 0)
    const c = rumor('down', 0)
    const d = rumor('alive', 1)
    const orders = [
      [a, b, c, d],
      [c, a, d, b],
      [b, d, a, c],
      [d, c, b, a],
    ]
    return lanes({
      title: 'Four nodes receive the same four updates in different orders, and converge',
      states: ['alive', 'down', 'left', 'suspect'],
      lanes: orders.map((order, node) => {
        let table: precedence.Table = new Map()
        const turns = order.map((heard, at) => {
          table = merge(table, heard)
          return {
            at,
            state: table.get('n7')?.state,
            label: `${heard.state}(${heard.incarnation})`,
          }
        })
        return [`n${node + 1}`, turns]
      }),
      to: 4,
      axis: ['first', 'second', 'third', 'last'],
    })
  },

  15: ({ file }) => {
    const { stages } = file('stages') as typeof staging
    const replicas = { old: ['A', 'B', 'C'], new: ['A', 'B', 'D'] }
    return lanes({
      title: 'The replicas that serve writes and reads in each stage, while D replaces C',
      states: ['writes and reads', 'writes only'],
      lanes: ['A', 'B', 'C', 'D'].map((name) => [
        name,
        stages.map(({ writes, reads, copies }, at) => {
          const written = writes.some((side) => replicas[side].includes(name))
            ? 'writes only'
            : undefined
          const state = replicas[reads].includes(name) ? 'writes and reads' : written
          return { at, state, label: copies && name === 'D' ? 'streams' : '' }
        }),
      ]),
      to: stages.length,
      axis: stages.map(({ name }) => name),
    })
  },

  16: ({ file }, seed) => {
    const { checkRings } = file('checker') as typeof judging
    const cluster = clusterOf((start) => ({ ballot: new Forgetful(start) }))
    const runs = Array.from({ length: 35 }, (_, run) => acceptorRestart(cluster, seed * 1000 + run))
    const turns = runs.map(({ told }, at) => ({
      at,
      state: checkRings(told).wrong === undefined ? 'one ring' : 'two rings',
    }))
    return lanes({
      title: '35 runs of one scenario with an acceptor that forgets its vote: few expose the bug',
      states: ['one ring', 'two rings'],
      lanes: [['result', turns]],
      to: runs.length,
      axis: 'runs',
    })
  },
}
