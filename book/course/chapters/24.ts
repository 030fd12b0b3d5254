/** Checks for chapter 24: concurrent change requests are each applied once, despite faults. */
import type * as solution from '../solution/joining.js'
import { Random } from '../../../src/base/random.js'
import { chapterOf, type Check } from '../chapter.js'
import { requestChange } from '../clients.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'
import type { NodeEvent } from '../given/node.js'
import { namesIn } from '../given/ring.js'
import type { Ballot } from '../solution/ballot.js'
import { checkRings } from '../solution/checker.js'

/** Describes the first node whose latest ring has other members, or returns undefined. */
function findMismatch(
  { told, names, addressOf }: Cluster,
  members: readonly string[],
  asked = names,
): string | undefined {
  const sorted = (ring: readonly string[]): string => [...ring].sort().join()
  const wanted = sorted(members.map(addressOf))
  const last = new Map<string, readonly string[]>()
  for (const { by, event } of told) if (event.kind === 'ring') last.set(by, namesIn(event.members))
  const mismatch = asked.find((name) => sorted(last.get(name) ?? []) !== wanted)
  if (mismatch === undefined) return undefined
  const ring = last.get(mismatch)
  return ring === undefined
    ? `${mismatch} has adopted no ring`
    : `${mismatch} has a ring of ${ring.length}`
}

/** Starts a cluster in which all nodes but n1 to n5 have left the ring. */
function startWithFiveMembers(
  cluster: MakeCluster,
  count: number,
  seed: number,
  loss = 0,
): Cluster {
  const nodes = cluster(count, seed, { link: { loss } })
  for (const name of nodes.names.slice(5)) requestChange(nodes, name, 'leave')
  nodes.run(20_000)
  return nodes
}

const appliesConcurrentRequests: Check = {
  promise: 'five nodes leave at once, rejoin at once, and all know the ring within 15 s',
  question: 'Which nodes learn of the five requests, and which of the resulting ring?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = startWithFiveMembers(cluster, 10, seed)
    const at = nodes.now
    const before = findMismatch(nodes, nodes.names.slice(0, 5))
    if (before !== undefined)
      return { ok: false, saw: `five should have left, but ${before}`, at, node: 'n6' }
    for (const name of nodes.names.slice(5)) requestChange(nodes, name, 'join')
    nodes.run(15_000)
    const last = nodes.told.findLast(({ event }) => event.kind === 'ring')
    const took = `${(((last?.at ?? at) - at) / 1000).toFixed(1)} s`
    const mismatch = findMismatch(nodes, nodes.names)
    const saw = mismatch ?? `the last after ${took}`
    return { ok: mismatch === undefined, saw, at: nodes.now, node: 'n6' }
  },
}

const batchesRequests: Check = {
  promise: 'five concurrent joins take at most ten epochs',
  question:
    'A node has the new ring but an older request. How does it know that this one is obsolete?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = startWithFiveMembers(cluster, 10, seed)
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
  promise: 'a request made in a minority partition is applied only after it heals',
  question: 'Two of five members receive a request. May they apply it? Do they retry?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = startWithFiveMembers(cluster, 6, seed)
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
    const mismatch = findMismatch(nodes, nodes.names)
    const saw = `${early} rings adopted during the partition; afterwards ${mismatch ?? 'all six are members'}`
    return { ok: early === 0 && mismatch === undefined, saw, at: nodes.now, node: 'n6' }
  },
}

const appliesMemberList: Check = {
  promise: 'an explicit member list is chosen, although no request is pending',
  question: 'An operator sent `change`. Does that ring reach the proposer?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    nodes.run(5000)
    const members = ['n1', 'n2', 'n3']
    requestChange(nodes, 'n1', 'change', members.map(nodes.addressOf).join(','))
    nodes.run(10_000)
    const mismatch = findMismatch(nodes, members)
    return {
      ok: mismatch === undefined,
      saw: mismatch ?? 'all nodes know it',
      at: nodes.now,
      node: 'n1',
    }
  },
}

const removesCrashedNode: Check = {
  promise: 'a crashed node is removed at the request of another node',
  question: '`leave` names a node. Which node is the request for, and which one proposes it?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(4, seed)
    const survivors = ['n1', 'n2', 'n3']
    nodes.fault({ kind: 'crash', nodes: ['n4'] })
    requestChange(nodes, 'n1', 'leave', nodes.addressOf('n4'))
    nodes.run(5000)
    const mismatch = findMismatch(nodes, survivors, survivors)
    const saw =
      mismatch === undefined
        ? 'the three others know it'
        : `only n4 should be removed, but ${mismatch}`
    return { ok: mismatch === undefined, saw, node: 'n1' }
  },
}

/** Neither request is published, so n1 never learns of the later one by gossip. */
const appliesOnce: Check = {
  promise: 'after n1 removes n4 and n2 adds it again, the ring stays unchanged',
  question: 'n1 still has its request to remove n4. How does it know that this was applied?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(4, seed)
    requestChange(nodes, 'n1', 'leave', nodes.addressOf('n4'))
    nodes.run(6000)
    requestChange(nodes, 'n2', 'join', nodes.addressOf('n4'))
    nodes.run(10_000)
    const { epochs } = checkRings(nodes.told)
    nodes.run(4000)
    const more = checkRings(nodes.told).epochs - epochs
    const saw = more > 0 ? `${more} more rings` : findMismatch(nodes, nodes.names)
    return { ok: saw === undefined, saw: saw ?? 'all four are members', node: 'n1' }
  },
}

const convergesUnderFaults: Check = {
  promise: 'requests converge, with one ring per epoch, despite restarts and 20 % message loss',
  question: 'What does a restarted node remember of its acceptor state and of its own request?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const random = Random.from(seed)
    const nodes = startWithFiveMembers(cluster, 8, seed, 0.2)
    for (let step = 0; step < 60; step++) {
      const name = random.pick(nodes.names.slice(1))
      const what = random.pick(['join', 'leave', 'restart'])
      if (what === 'restart') nodes.fault({ kind: 'restart', nodes: [name], disk: 'kept' })
      else requestChange(nodes, name, what)
      nodes.run(random.between(100, 1000))
    }
    for (const name of nodes.names) requestChange(nodes, name, 'join')
    nodes.run(30_000)
    const { epochs, wrong } = checkRings(nodes.told)
    if (wrong !== undefined) return { ok: false, saw: wrong.saw, at: wrong.at, node: wrong.by }
    const mismatch = findMismatch(nodes, nodes.names)
    const saw = `${epochs} epochs, and in the end ${mismatch ?? 'all are members'}`
    return { ok: epochs > 5 && mismatch === undefined, saw }
  },
}

/** Only n1 knows of its request, and the epoch for which it first proposes is decided without it. */
const retriesLostProposal: Check = {
  promise: 'a request whose proposal loses to another ring is applied in a later epoch',
  question: 'Paxos has chosen a ring without this request. What makes its node plan again?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    const remaining = ['n1', 'n2', 'n3']
    nodes.fault({ kind: 'crash', nodes: ['n4'] })
    nodes.fault({ kind: 'partition', sides: [['n1']], span: 4000 })
    requestChange(nodes, 'n1', 'leave', nodes.addressOf('n4'))
    requestChange(nodes, 'n5', 'leave')
    nodes.run(19_000)
    const mismatch = findMismatch(nodes, remaining, remaining)
    const saw =
      mismatch === undefined ? 'both are applied' : `two of five should be removed, but ${mismatch}`
    return { ok: mismatch === undefined, saw, at: nodes.now, node: 'n1' }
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
    appliesConcurrentRequests,
    batchesRequests,
    minorityWaits,
    appliesMemberList,
    removesCrashedNode,
    appliesOnce,
    convergesUnderFaults,
    retriesLostProposal,
  ],
  omission: {
    idea: 'nodes keep proposing until the ring matches the requests',
    section: 'A reconciliation loop',
    bug: 'each request is proposed once, and then forgotten',
    breaks: 'a request whose proposal loses',
    plant: ({ Joining }) => ({
      Joining: class extends Joining {
        constructor(...[start, ballot]: ConstructorParameters<typeof Joining>) {
          const proposed = new Set<string>()
          super(start, {
            propose: (next, now) => {
              const requests = Object.entries(next.granted)
                .filter(([node, { number }]) => number !== this.ring.granted[node]?.number)
                .map(([node, { number }]) => `${node} ${number}`)
              const isRepeat = requests.length > 0 && requests.every((each) => proposed.has(each))
              if (!isRepeat) ballot.propose(next, now)
              for (const request of requests) proposed.add(request)
            },
          })
        }
      },
    }),
  },
  planted: [
    {
      bug: 'requests gossiped by other nodes are ignored',
      breaks: 'five nodes leave',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          override noticed(event: NodeEvent): void {
            if (event.kind !== 'fact' || event.of === this.self) super.noticed(event)
          }
        },
      }),
    },
    {
      bug: 'the `granted` field of the ring is ignored',
      breaks: 'after n1 removes',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          override noticed(event: NodeEvent): void {
            super.noticed(event)
            this.ring = { ...this.ring, granted: {} }
          }
        },
      }),
    },
    {
      bug: 'the address after `leave` is ignored',
      breaks: 'a crashed node',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          override command(words: readonly string[], now: number): void {
            super.command(words.slice(0, 1), now)
          }
        },
      }),
    },
    {
      bug: 'a node that is behind is not sent the ring',
      breaks: 'five nodes leave',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          override receive(): void {
            // `ring?` gets no response.
          }
        },
      }),
    },
  ],
})
