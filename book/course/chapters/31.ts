/** One node: all parts together, in small and in large clusters, lose a member and heal. */
import type { Millis } from '../../../src/base/machine.js'
import type * as solution from '../solution/healer.js'
import type { Rows } from '../solution/rows.js'
import { chapterOf, type Check, type Verdict } from '../chapter.js'
import { Clients } from '../clients.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'
import { namesIn } from '../given/ring.js'

/** How many of the others have a ring of these members by now, and when the last one heard of it. */
function haveRing(nodes: Cluster, members: readonly string[]): { count: number; at: Millis } {
  const wanted = members.map(nodes.addressOf).sort().join()
  const last = new Map<string, { members: string; at: Millis }>()
  for (const { by, at, event } of nodes.told)
    if (event.kind === 'ring') last.set(by, { members: event.members, at })
  const right = members.flatMap((name) => {
    const ring = last.get(name)
    return ring !== undefined && namesIn(ring.members).sort().join() === wanted ? [ring.at] : []
  })
  return { count: right.length, at: Math.max(...right) }
}

/** What a node sends in a second when nothing happens: the promise of chapter 11. */
function atRest(nodes: Cluster): number {
  nodes.run(15_000)
  const before = nodes.bytes()
  nodes.run(5000)
  return (nodes.bytes() - before) / nodes.names.length / 5
}

/** The part that has sent most messages in the last seconds: their first word names it. */
function loudest(nodes: Cluster): string {
  const counts = new Map<string, number>()
  for (const { at, text } of nodes.messages) {
    const part = text.slice(0, text.indexOf(' '))
    if (at > nodes.now - 5000) counts.set(part, (counts.get(part) ?? 0) + 1)
  }
  return [...counts].reduce((a, b) => (b[1] > a[1] ? b : a), ['nobody', 0])[0]
}

/** n2 dies for good: the others put it out, copy its rows and lose none. Then it comes back. */
function healed(cluster: MakeCluster, count: number, seed: number): Verdict {
  const nodes = cluster(count, seed)
  const clients = new Clients(nodes, seed)
  nodes.run(5000)
  clients.write(nodes.names, 1000, 20)
  nodes.fault({ kind: 'crash', nodes: ['n2'] })
  const dead = nodes.now
  const others = nodes.names.filter((name) => name !== 'n2')
  nodes.run(34_000)
  const without = haveRing(nodes, others)
  const found = clients.verdict(others, 0.8)
  if (!found.ok) return found
  if (without.count < others.length)
    return { ok: false, saw: `${without.count} of ${others.length} have a ring without it` }
  nodes.fault({ kind: 'start', nodes: ['n2'] })
  const back = nodes.now
  nodes.run(12_000)
  const again = haveRing(nodes, nodes.names)
  const seconds = (from: Millis, to: Millis): string => `${((to - from) / 1000).toFixed(0)} s`
  const bytes = atRest(nodes)
  const saw = `out after ${seconds(dead, without.at)}, all ${clients.count} rows there, in again after ${seconds(back, again.at)}; then ${bytes.toFixed(0)} bytes a second`
  if (bytes > 500)
    return { ok: false, saw: `${saw}, and most messages are of \`${loudest(nodes)}\`` }
  return again.count === count
    ? { ok: true, saw }
    : { ok: false, saw: `it is back, and ${again.count} of ${count} have it in their ring` }
}

function heals(count: number): Check {
  return {
    promise: `one of ${count} dies for good: it is put out, no row is lost, and later it comes back`,
    question: 'Who knows that it is dead, who decides what follows, and who copies its rows?',
    shipped: false,
    isSlow: count > 3,
    run: ({ cluster }, seed) => healed(cluster, count, seed),
  }
}

/** Each of the two goes and comes back, at worst by itself; each change has three rings. */
const [CHANGES, STAGES] = [4, 3]

/** They miss all the others for longer than patience lasts, and see them again one after the other. */
const cutOff: Check = {
  promise: 'two of ten are cut off for a minute, and come back without putting anybody out',
  question: 'It has missed eight members for a minute. Who was away: the eight, or this one?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(10, seed)
    nodes.run(5000)
    const from = nodes.now
    nodes.fault({ kind: 'partition', sides: [['n1', 'n2']], span: 60_000 })
    nodes.run(90_000)
    const others = nodes.names.slice(2).map(nodes.addressOf)
    // Each node tells each ring, and an epoch has one.
    const rings = new Map<number, readonly string[]>()
    for (const { at, event } of nodes.told)
      if (at > from && event.kind === 'ring') rings.set(event.epoch, namesIn(event.members))
    const wrong = [...rings.values()].filter((ring) => others.some((each) => !ring.includes(each)))
    const { count } = haveRing(nodes, nodes.names)
    const saw = `${wrong.length} of ${rings.size} rings lack one of the eight; in the end ${count} of 10 have a ring of all`
    const inTurn = [...rings].sort(([a], [b]) => a - b).map(([, ring]) => ring)
    const twice = nodes.names.slice(0, 2).find((name) => {
      const has = inTurn.map((ring) => ring.includes(nodes.addressOf(name)))
      return has.filter((is, place) => !is && has[place - 1] !== false).length > 1
    })
    if (twice !== undefined)
      return { ok: false, saw: `${saw}; ${twice} was put out twice`, at: nodes.now, node: twice }
    const isCalm = wrong.length === 0 && rings.size > 0 && rings.size <= CHANGES * STAGES
    return { ok: isCalm && count === 10, saw, at: nodes.now, node: 'n1' }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 31,
  title: 'Automatic recovery from node loss',
  file: 'healer',
  part: {
    name: 'healer',
    line: 'healer: new Healer(start, rows)',
    make: ({ Healer }, start, { rows }) => new Healer(start, rows as Rows),
  },
  checks: [heals(3), heals(8), heals(64), cutOff],
  planted: [
    {
      bug: 'one voice is enough',
      breaks: 'two of ten',
      plant: ({ Healer }) => ({
        Healer: class extends Healer {
          protected override isMajority(voices: number): boolean {
            return voices > 0
          }
        },
      }),
    },
    {
      bug: 'who was put out never comes back',
      breaks: 'one of 3 dies',
      plant: ({ Healer }) => ({
        Healer: class extends Healer {
          protected override wantsIn = false

          override noticed(...[told]: Parameters<solution.Healer['noticed']>): void {
            super.noticed(told)
            this.wantsIn = false
          }
        },
      }),
    },
  ],
})
