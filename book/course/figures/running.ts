/** Figures of chapters 30 to 35. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runWithoutResponses } from '../chapters/32.1.ts'
import { CONFIG_CLIENTS, getChanges, startConfigService } from '../chapters/32.2.ts'
import { callAdminApi } from '../chapters/32.ts'
import { Rollout } from '../chapters/33.ts'
import { measureMinutes, SLOW_NODE_SCHEDULE } from '../chapters/34.1.ts'
import { Mistake } from '../given/cluster.ts'
import { hunt } from '../hunt/hunt.ts'
import type * as alerts from '../solution/alerts.ts'
import type * as io from '../solution/io.ts'
import type * as upgrade from '../solution/upgrade.ts'
import { counted, curves, lanes, turnsOf, type Figures, type Turn } from './draw.ts'
import { drawLinks } from './links.ts'
import { MEMBERSHIP, membership } from './ring.ts'

export const ofRunning: Figures = {
  30: async ({ file }) => {
    const { DiskLog } = file('io') as typeof io
    const folder = mkdtempSync(join(tmpdir(), 'figure-'))
    try {
      const path = join(folder, 'log')
      const log = new DiskLog(path)
      for (const count of [1, 3, 2])
        await log.append(Array.from({ length: count }, () => Uint8Array.of(1, 2, 3)))
      const whole = readFileSync(path)
      const points = Array.from({ length: whole.length + 1 }, (_, length) => {
        writeFileSync(path, whole.subarray(0, length))
        return [length, new DiskLog(path).next] as const
      })
      return curves(
        'Records recovered from a file truncated at each byte: appends are atomic',
        ['bytes that reached the disk', 'records'],
        [{ name: 'recovered', as: 'dots', points }],
      )
    } finally {
      rmSync(folder, { recursive: true })
    }
  },

  31: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    nodes.run(5000)
    nodes.fault({ kind: 'crash', nodes: ['n3'] })
    nodes.run(40_000)
    nodes.fault({ kind: 'start', nodes: ['n3'] })
    nodes.run(15_000)
    const peer = nodes.addressOf('n3')
    const view = turnsOf(nodes, 'n1', 0, { state: 'in', label: 'up' }, (event) =>
      'peer' in event && event.peer === peer
        ? { state: event.kind === 'up' ? 'in' : 'out', label: event.kind }
        : undefined,
    )
    const ring = membership(nodes, 'n3', ['n1'], 0)[0]?.[1] ?? []
    return lanes({
      title: 'n3 crashes and restarts: the local view of n1 changes first, and the ring much later',
      states: MEMBERSHIP,
      lanes: [
        ['view', view],
        ['ring', ring],
      ],
      to: 60,
      axis: 'seconds',
      marks: [
        { x: 5, label: 'n3 crashes' },
        { x: 45, label: 'restarts' },
      ],
    })
  },

  32: ({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    const first = { node: 'n6', to: 'out', seen: 0 }
    const requests = [
      { x: 2, label: 'out', by: 'n1', request: first },
      { x: 8, label: 'again', by: 'n2', request: first },
      { x: 13, label: 'in', by: 'n3', request: { node: 'n6', to: 'in' } },
      { x: 22, label: 'out again', by: 'n2', request: first },
    ]
    for (const { x, by, request } of requests) {
      nodes.run(x * 1000 - nodes.now)
      callAdminApi(nodes, by, request)
    }
    nodes.run(8000)
    return lanes({
      title: 'The same request arrives three times, and changes the ring once',
      states: MEMBERSHIP,
      lanes: membership(nodes, 'n6', ['n1', 'n2', 'n6'], 0),
      to: 30,
      axis: 'seconds',
      marks: requests,
    })
  },

  32.1: (subject, seed) => {
    const nodes = runWithoutResponses(subject, seed)
    return lanes({
      title: 'The attempts of eight clients whose responses are all lost',
      states: ['awaiting a response', 'unknown'],
      lanes: nodes.names.slice(1).map((name) => {
        const tries = nodes.messages
          .filter(({ from }) => from === name)
          .map(({ at }, i) => ({
            at: at / 1000,
            state: 'awaiting a response',
            label: String(i + 1),
          }))
        const [, ...ended] = turnsOf(nodes, name, 0, { state: undefined }, () => ({
          state: 'unknown',
        }))
        return [name, [...tries, ...ended]]
      }),
      to: 10,
      axis: 'seconds',
    })
  },

  32.2: (subject, seed) => {
    const nodes = startConfigService(subject, seed)
    const start = nodes.now
    for (let i = 0; i < 20; i++) {
      if (i === 6) nodes.fault({ kind: 'partition', sides: [['n6']], span: 4000 })
      nodes.ask('n4', 'config', 'put', `p${i}`, `key${i}`, 'on', '0')
      nodes.run(500)
    }
    return curves(
      'The revision that two watchers have reached; n6 is partitioned for four seconds',
      ['seconds', 'revision'],
      CONFIG_CLIENTS.slice(1).map((name) => {
        const times = getChanges(nodes, name).map(({ at }) => at)
        return counted(name, times, start, nodes.now)
      }),
      [{ x: 3, label: 'partition' }],
    )
  },

  33: ({ cluster, file }, seed) => {
    const { nextAction } = file('upgrade') as typeof upgrade
    const rollout = new Rollout(cluster, seed)
    const turns = new Map(rollout.nodes.names.map((name): [string, Turn[]] => [name, []]))
    let at = 0
    rollout.run((seen) => {
      for (const { name, metrics, drained } of seen) {
        const runs = drained === undefined ? ['old', 'new'][(metrics?.program ?? 0) - 1] : 'drained'
        const turn = { at, state: metrics && runs, label: metrics?.leads === true ? 'leads' : '' }
        const last = turns.get(name)?.at(-1)
        if (last?.state !== turn.state || last?.label !== turn.label) turns.get(name)?.push(turn)
      }
      at++
      return nextAction(seen)
    }, 62)
    return lanes({
      title: 'Five nodes are upgraded one at a time, the leader last',
      states: ['old', 'drained', 'new'],
      lanes: [...turns],
      to: 62,
      axis: 'seconds',
    })
  },

  34: ({ cluster }, seed) => drawLinks(cluster, seed, 'inbound-blocked'),

  34.1: ({ cluster, file }, seed) => {
    const { percentile } = file('alerts') as typeof alerts
    const minutes = measureMinutes(cluster, seed, SLOW_NODE_SCHEDULE)
    const measures: Record<string, (writes: readonly number[]) => number> = {
      median: (writes) => percentile(writes, 0.5),
      '99th percentile': (writes) => percentile(writes, 0.99),
      mean: (writes) => writes.reduce((a, b) => a + b) / writes.length,
      SLO: () => 250,
    }
    return curves(
      'Three statistics of write latency while one of six nodes is slow from minute 2',
      ['minute', 'milliseconds'],
      Object.entries(measures).map(([name, measure]) => ({
        name,
        points: minutes.map(({ writes }, i) => [i + 1, measure(writes)]),
      })),
    )
  },

  35: async (subject) => {
    // The chapter explains the story of this seed.
    const { svg } = await hunt(subject, { name: 'empty', seeds: 20, first: 6 })
    if (svg !== undefined) return svg
    throw new Mistake('The figure needs a test that finds the bug empty, and shrinks the failure.')
  },
}
