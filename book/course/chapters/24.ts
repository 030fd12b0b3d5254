/** Five join at once: wishes spread, and each node proposes what follows from them. */
import type * as solution from '../solution/joining.js'
import { Random } from '../../../src/base/random.js'
import { chapterOf, type Check } from '../chapter.js'
import { requestChange } from '../clients.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'
import type { Told } from '../given/node.js'
import { namesIn } from '../given/ring.js'
import type { Ballot } from '../solution/ballot.js'
import { judge } from '../solution/judge.js'

/** The first node whose last ring is another than the one of these members; undefined: all have it. */
function whoDiffers(
  { told, names, addressOf }: Cluster,
  members: readonly string[],
  asked = names,
): string | undefined {
  const sorted = (ring: readonly string[]): string => [...ring].sort().join()
  const wanted = sorted(members.map(addressOf))
  const last = new Map<string, readonly string[]>()
  for (const { by, event } of told) if (event.kind === 'ring') last.set(by, namesIn(event.members))
  const odd = asked.find((name) => sorted(last.get(name) ?? []) !== wanted)
  if (odd === undefined) return undefined
  const ring = last.get(odd)
  return ring === undefined ? `${odd} told no ring` : `${odd} has a ring of ${ring.length}`
}

/** n1 to n5 are in the ring; the others were, and have left. */
function fiveOf(cluster: MakeCluster, count: number, seed: number, loss = 0): Cluster {
  const nodes = cluster(count, seed, { link: { loss } })
  for (const name of nodes.names.slice(5)) requestChange(nodes, name, 'leave')
  nodes.run(20_000)
  return nodes
}

const allAreIn: Check = {
  promise: 'five leave at once, five join at once, and all know a ring of ten within 15 s',
  question: 'Who knows of the five wishes, and who of the ring that came of them?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = fiveOf(cluster, 10, seed)
    const at = nodes.now
    const before = whoDiffers(nodes, nodes.names.slice(0, 5))
    if (before !== undefined)
      return { ok: false, saw: `five should be out, and ${before}`, at, node: 'n6' }
    for (const name of nodes.names.slice(5)) requestChange(nodes, name, 'join')
    nodes.run(15_000)
    const last = nodes.told.findLast(({ event }) => event.kind === 'ring')
    const took = `${(((last?.at ?? at) - at) / 1000).toFixed(1)} s`
    const odd = whoDiffers(nodes, nodes.names)
    const saw = odd ?? `the last after ${took}`
    return { ok: odd === undefined, saw, at: nodes.now, node: 'n6' }
  },
}

const nobodyIsPutOut: Check = {
  promise: 'these five wishes make at most ten new rings',
  question:
    'A node has the new ring, but not the wish that led to it. How does it know that it was granted?',
  shipped: false,
  isSlow: true,
  run: ({ cluster }, seed) => {
    const nodes = fiveOf(cluster, 10, seed)
    const newest = (): number =>
      Math.max(0, ...nodes.told.map(({ event }) => (event.kind === 'ring' ? event.epoch : 0)))
    const before = newest()
    for (const name of nodes.names.slice(5)) requestChange(nodes, name, 'join')
    nodes.run(15_000)
    const rings = newest() - before
    return { ok: rings >= 1 && rings <= 10, saw: `${rings}`, at: nodes.now, node: 'n6' }
  },
}

const minorityWaits: Check = {
  promise: 'nothing changes in a minority, and what was wished there is granted later',
  question: 'Two of five hear a wish. May they grant it? Do they still know it afterwards?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = fiveOf(cluster, 6, seed)
    const at = nodes.now
    const sides = [
      ['n1', 'n2', 'n6'],
      ['n3', 'n4', 'n5'],
    ]
    nodes.fault({ kind: 'partition', sides, span: 15_000 })
    requestChange(nodes, 'n6', 'join')
    nodes.run(14_000)
    const early = nodes.told.filter((each) => each.at > at && each.event.kind === 'ring').length
    nodes.run(15_000)
    const odd = whoDiffers(nodes, nodes.names)
    const saw = `${early} rings told before it healed; afterwards ${odd ?? 'all six are in'}`
    return { ok: early === 0 && odd === undefined, saw, at: nodes.now, node: 'n6' }
  },
}

const operatorsRing: Check = {
  promise: 'a ring that an operator has listed is chosen, though no node wishes for anything',
  question: 'An operator asked for a ring by `change`. Who forgets it, and when?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    nodes.run(5000)
    const members = ['n1', 'n2', 'n3']
    requestChange(nodes, 'n1', 'change', members.map(nodes.addressOf).join(','))
    nodes.run(10_000)
    const odd = whoDiffers(nodes, members)
    return { ok: odd === undefined, saw: odd ?? 'all know it', at: nodes.now, node: 'n1' }
  },
}

const forTheDead: Check = {
  promise: 'a dead node is put out when another is asked to',
  question: '`leave` names a node. Whose wish is that, and who proposes it?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(4, seed)
    const living = ['n1', 'n2', 'n3']
    nodes.fault({ kind: 'crash', nodes: ['n4'] })
    requestChange(nodes, 'n1', 'leave', nodes.addressOf('n4'))
    nodes.run(5000)
    const odd = whoDiffers(nodes, living, living)
    const saw = odd === undefined ? 'the three others know it' : `only n4 should be out, and ${odd}`
    return { ok: odd === undefined, saw, node: 'n1' }
  },
}

/** Neither wish is published, so n1 knows the earlier one for ever. */
const grantedOnce: Check = {
  promise: 'n1 has n4 put out, n2 has it let in, and then the ring stays as it is',
  question: 'n1 still has the wish that n4 should go. How does it know that this one is over?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(4, seed)
    requestChange(nodes, 'n1', 'leave', nodes.addressOf('n4'))
    nodes.run(6000)
    requestChange(nodes, 'n2', 'join', nodes.addressOf('n4'))
    nodes.run(10_000)
    const { epochs } = judge(nodes.told)
    nodes.run(4000)
    const more = judge(nodes.told).epochs - epochs
    const saw = more > 0 ? `${more} more rings` : whoDiffers(nodes, nodes.names)
    return { ok: saw === undefined, saw: saw ?? 'all four are in', node: 'n1' }
  },
}

const oneRing: Check = {
  promise: 'no epoch has two rings, though nodes restart and one message in five is lost',
  question: 'What does a node still know of its vote, and of its wish, when it starts again?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const random = Random.from(seed)
    const nodes = fiveOf(cluster, 8, seed, 0.2)
    for (let step = 0; step < 60; step++) {
      const name = random.pick(nodes.names.slice(1))
      const what = random.pick(['join', 'leave', 'restart'])
      if (what === 'restart') nodes.fault({ kind: 'restart', nodes: [name], disk: 'kept' })
      else requestChange(nodes, name, what)
      nodes.run(random.between(100, 1000))
    }
    for (const name of nodes.names) requestChange(nodes, name, 'join')
    nodes.run(30_000)
    const { epochs, wrong } = judge(nodes.told)
    if (wrong !== undefined) return { ok: false, saw: wrong.saw, at: wrong.at, node: wrong.by }
    const odd = whoDiffers(nodes, nodes.names)
    const saw = `${epochs} epochs, and in the end ${odd ?? 'all are in'}`
    return { ok: epochs > 5 && odd === undefined, saw }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 24,
  title: 'Concurrent joins and leaves',
  file: 'joining',
  part: {
    name: 'joining',
    line: 'joining: new Joining(start, ballot)',
    make: ({ Joining }, start, { ballot }) => new Joining(start, ballot as Ballot),
  },
  checks: [
    allAreIn,
    nobodyIsPutOut,
    minorityWaits,
    operatorsRing,
    forTheDead,
    grantedOnce,
    oneRing,
  ],
  planted: [
    {
      bug: 'nobody listens to the wishes of others',
      breaks: 'five leave at once',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          override noticed(told: Told): void {
            if (told.kind !== 'fact' || told.of === this.self) super.noticed(told)
          }
        },
      }),
    },
    {
      bug: 'what the ring has granted is not looked at',
      breaks: 'n1 has n4 put out',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          override noticed(told: Told): void {
            super.noticed(told)
            this.ring = { ...this.ring, granted: {} }
          }
        },
      }),
    },
    {
      bug: 'a node wishes only for itself',
      breaks: 'a dead node is put out',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          override command(words: readonly string[], now: number): void {
            super.command(words.slice(0, 1), now)
          }
        },
      }),
    },
    {
      bug: 'whoever is behind is shown no ring',
      breaks: 'five leave at once',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          override receive(): void {
            // It does not answer.
          }
        },
      }),
    },
  ],
})
