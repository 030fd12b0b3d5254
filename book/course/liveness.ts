/** The checks that all failure detectors of chapters 12 to 20 share. */
import type { Millis } from '../../src/base/machine.ts'
import type { Check } from './chapter.ts'
import type { Cluster } from './given/cluster.ts'
import { repeatIfUnlucky } from './luck.ts'

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`

/** When each survivor first declared the node down after `from`; Infinity if it never did. */
function findDetectionTimes(
  { told, names, addressOf }: Cluster,
  dead: string,
  from: number,
): number[] {
  const peer = addressOf(dead)
  const survivors = names.filter((name) => name !== dead)
  return survivors.map((by) => {
    const first = told.find(
      ({ at, by: who, event }) =>
        who === by && at >= from && event.kind === 'down' && event.peer === peer,
    )
    return first?.at ?? Infinity
  })
}

/** Finds a node that declared `dead` down twice without an `up` event in between. */
function findRepeatedDown(
  { told, addressOf }: Cluster,
  dead: string,
): { readonly by: string; readonly at: Millis; readonly times: number } | undefined {
  const peer = addressOf(dead)
  const events = told.filter(
    ({ event }) => (event.kind === 'up' || event.kind === 'down') && event.peer === peer,
  )
  const last = new Map<string, string>()
  for (const { at, by, event } of events) {
    if (event.kind === 'down' && last.get(by) === 'down') {
      const times = events.filter((each) => each.by === by && each.event.kind === 'down').length
      return { by, at, times }
    }
    last.set(by, event.kind)
  }
  return undefined
}

/** Returns a time shortly before the last message between two nodes that was lost before `end`. */
function findLastLoss(
  { messages }: Cluster,
  one: string,
  other: string | undefined,
  end: Millis,
): Millis {
  const lost = messages.findLast(
    ({ at, from, to, arrivals }) =>
      at <= end &&
      arrivals.length === 0 &&
      [from, to].every((name) => name === one || name === other),
  )
  return Math.max(0, (lost?.at ?? 0) - 10)
}

export const findsDeath: Check = {
  promise: 'every node detects a crash within 15 s',
  question: 'A peer stops responding. How does one node find out, and how do all the others?',
  shipped: true,
  run: repeatIfUnlucky(({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    nodes.run(30_000)
    nodes.fault({ kind: 'crash', nodes: ['n7'] })
    nodes.run(20_000)
    const detections = findDetectionTimes(nodes, 'n7', 30_000)
    const last = Math.max(...detections) - 30_000
    const saw = last === Infinity ? 'some never do' : `the last after ${seconds(last)}`
    // The first probe of a crashed node comes at a random time.
    if (last > 15_000) {
      const slowest = nodes.names.filter((name) => name !== 'n7')[
        detections.indexOf(Math.max(...detections))
      ]
      return {
        ok: false,
        saw,
        since: 30_000,
        node: slowest,
        peer: 'n7',
        mayBeLuck: last < Infinity,
      }
    }
    const repeated = findRepeatedDown(nodes, 'n7')
    if (repeated === undefined) return { ok: true, saw }
    const { by, at, times } = repeated
    return { ok: false, saw: `${by} emitted \`down\` ${times} times instead of once`, at, node: by }
  }),
}

export const falseAlarms: Check = {
  promise: 'with 10 % message loss, no live node is declared down for a minute',
  question: 'A probe is lost. Who else could reach the peer, and what gives it time to object?',
  shipped: true,
  run: repeatIfUnlucky(({ cluster }, seed) => {
    const nodes = cluster(20, seed, { link: { loss: 0.1 } })
    nodes.run(60_000)
    const wrong = nodes.told.filter(({ event }) => event.kind === 'down')
    const [first] = wrong
    if (nodes.bytes() === 0) return { ok: false, saw: 'no messages were sent' }
    if (first === undefined) return { ok: true, saw: 'no false positives' }
    const { event, by, at } = first
    const whom = nodes.names.find((name) => 'peer' in event && nodes.addressOf(name) === event.peer)
    const saw = `${wrong.length} false positives, first ${whom ?? 'an unknown node'} by ${by} at ${seconds(at)}`
    // In one run of a hundred, a refutation misses a node or two of a correct cluster.
    const victims = new Set(wrong.map((each) => 'peer' in each.event && each.event.peer))
    const mayBeLuck = victims.size === 1 && wrong.length <= 3
    const since = findLastLoss(nodes, by, whom, at)
    return { ok: false, saw, since, at, node: by, peer: whom, mayBeLuck }
  }),
}

export const price: Check = {
  promise: 'a node sends at most twice as much in a cluster of 64 as in one of 8',
  question: 'How many peers does each node contact per second? How many does it need to?',
  shipped: true,
  run: ({ cluster }, seed) => {
    const cost = (count: number): number => {
      const nodes = cluster(count, seed)
      nodes.run(20_000)
      const before = nodes.bytes()
      nodes.run(20_000)
      return (nodes.bytes() - before) / count / 20
    }
    const few = cost(8)
    const many = cost(64)
    if (few === 0) return { ok: false, saw: 'nothing was sent' }
    const saw = `${few.toFixed(0)} and ${many.toFixed(0)} bytes per second`
    return { ok: many <= 2 * few, saw, since: 20_000 }
  },
}

export const returns: Check = {
  promise: 'a node that paused for 12 s is marked up again everywhere',
  question: 'A node that was declared dead responds again. How do the others learn of that?',
  shipped: true,
  run: ({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    nodes.run(10_000)
    nodes.fault({ kind: 'stall', nodes: ['n4'], span: 12_000 })
    nodes.run(60_000)
    const peer = nodes.addressOf('n4')
    const events = nodes.told.filter(
      ({ at, event }) => at >= 10_000 && 'peer' in event && event.peer === peer,
    )
    const last = new Map<string, string>()
    for (const { at, by, event } of events) {
      if (last.get(by) === event.kind)
        return { ok: false, saw: `${by} emitted \`${event.kind}\` twice in a row`, at, node: by }
      last.set(by, event.kind)
    }
    const wrong = [...last].filter(([by, kind]) => by !== 'n4' && kind === 'down')
    const noticed = events.length > 0 ? '' : '; no node noticed the pause'
    return {
      ok: wrong.length === 0 && events.length > 0,
      saw: `${wrong.length} still have it down${noticed}`,
      since: 22_000,
      node: 'n4',
    }
  },
}

export const agreesWithItself: Check = {
  promise: 'the same seed gives the same run',
  question: 'Does your node use randomness or time that does not come from `random` and `now`?',
  shipped: true,
  run: ({ cluster }, seed) => {
    const once = (): string => {
      const nodes = cluster(10, seed, { link: { loss: 0.1 } })
      nodes.run(20_000)
      return nodes.bytes() === 0 ? 'nothing was sent' : nodes.hash
    }
    const a = once()
    const b = once()
    const isSame = a === b && a !== 'nothing was sent'
    return { ok: isSame, saw: a === b ? a : 'two runs differ' }
  },
}
