/** Checks for chapter 26: new replicas stream every acknowledged row, and nothing else. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type * as solution from '../solution/streaming.ts'
import type { Rows } from '../solution/rows.ts'
import { chapterOf, type Check, type Verdict } from '../chapter.ts'
import { Clients, requestChange } from '../clients.ts'
import type { Cluster, ClusterOptions, MakeCluster } from '../given/cluster.ts'

const OLD_MEMBERS = ['n1', 'n2', 'n3']
const NEW_MEMBERS = ['n4', 'n5', 'n6']

interface Scenario {
  readonly nodes: Cluster
  readonly clients: Clients
}

/** Starts six nodes, of which the first three form the ring. */
function startOnOldMembers(cluster: MakeCluster, seed: number, options?: ClusterOptions): Scenario {
  const nodes = cluster(6, seed, options)
  const clients = new Clients(nodes, seed)
  clients.change('n1', OLD_MEMBERS)
  nodes.run(8000)
  return { nodes, clients }
}

/** Lets the move finish, stops the old members, restarts the new ones, and reads every row. */
function verifyOnNewMembers({ nodes, clients }: Scenario): Verdict {
  nodes.run(12_000)
  nodes.fault({ kind: 'crash', nodes: OLD_MEMBERS })
  nodes.fault({ kind: 'restart', nodes: NEW_MEMBERS, disk: 'kept' })
  return clients.verdict(NEW_MEMBERS, 0.8)
}

/** Sends the ring directly, so that a scenario does not depend on the pace of gossip. */
function showRing(nodes: Cluster, by: string, names: readonly string[]): void {
  for (const name of names) nodes.ask(by, 'ballot', 'show', nodes.addressOf(name))
  nodes.run(50)
}

const movesAllRows: Check = {
  promise: 'after the ring moves to three other nodes, the old ones can be shut down',
  question: 'There are more rows than fit in one page, and messages are lost. What is sent next?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const { nodes, clients } = startOnOldMembers(cluster, seed, { link: { loss: 0.1 } })
    clients.write(OLD_MEMBERS, 2000, 10)
    nodes.run(3000)
    clients.change('n1', NEW_MEMBERS)
    return verifyOnNewMembers({ nodes, clients })
  },
}

const readsQuorumOfSources: Check = {
  promise: 'no row is lost if the first source to respond has missed the writes',
  question: 'A write is on two of three replicas. From how many must a new replica stream?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const { nodes, clients } = startOnOldMembers(cluster, seed)
    const upToDate = ['n2', 'n3']
    nodes.fault({ kind: 'cut', from: upToDate, to: ['n1'], span: 18_000 })
    clients.write(upToDate, 400)
    // Let the requests expire first, or the hints of chapter 28 would go to the new replicas.
    nodes.run(3500)
    nodes.fault({ kind: 'cut', from: NEW_MEMBERS, to: upToDate, span: 4000 })
    clients.change('n2', NEW_MEMBERS)
    nodes.run(200)
    showRing(nodes, 'n2', NEW_MEMBERS)
    showRing(nodes, 'n4', ['n1'])
    return verifyOnNewMembers({ nodes, clients })
  },
}

const checksEpoch: Check = {
  promise: 'no row is lost if a source has not yet learned of the new ring',
  question: 'By its outdated ring, the source has nothing to send. What does an empty page mean?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const { nodes, clients } = startOnOldMembers(cluster, seed)
    // The rows reach n1 and n2. Then n2 and n3 choose the ring, and n2 does not hear the requests.
    nodes.fault({ kind: 'partition', sides: [['n3']], span: 500 })
    clients.write(['n1', 'n2'], 400)
    nodes.run(100)
    nodes.fault({ kind: 'partition', sides: [['n1']], span: 200 })
    nodes.fault({ kind: 'cut', from: NEW_MEMBERS, to: ['n2'], span: 4000 })
    clients.change('n2', NEW_MEMBERS)
    nodes.run(200)
    showRing(nodes, 'n2', NEW_MEMBERS)
    return verifyOnNewMembers({ nodes, clients })
  },
}

/** Roughly the size of a streaming message that carries no rows. */
const EMPTY_MESSAGE_BYTES = 60

const streamsOnlyNewRanges: Check = {
  promise: 'when an eighth node joins, only that node receives rows',
  question: 'For which rows is the requester a replica now, but was not before?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(8, seed)
    requestChange(nodes, 'n8', 'leave')
    nodes.run(8000)
    const clients = new Clients(nodes, seed)
    clients.write(nodes.names, 2000, 10)
    nodes.run(1000)
    const from = nodes.now
    requestChange(nodes, 'n8', 'join')
    nodes.run(8000)
    const bytes = { joiner: 0, others: 0 }
    for (const { at, to, text } of nodes.messages)
      if (at >= from && text.startsWith('streaming '))
        bytes[to === 'n8' ? 'joiner' : 'others'] += Math.max(0, text.length - EMPTY_MESSAGE_BYTES)
    const [joiner, others] = [bytes.joiner, bytes.others].map((sum) => (sum / 1000).toFixed(0))
    const saw = `${joiner} kB to it, ${others} kB to the others`
    const ok = bytes.joiner > 1000 && bytes.others < bytes.joiner / 10
    return { ok, saw, at: nodes.now, node: 'n8' }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 26,
  title: 'Streaming data to new replicas',
  file: 'streaming',
  part: {
    name: 'streaming',
    line: 'streaming: new Streaming(start, rows)',
    make: ({ Streaming }, start, { rows }) => new Streaming(start, rows as Rows),
  },
  checks: [movesAllRows, readsQuorumOfSources, checksEpoch, streamsOnlyNewRanges],
  omission: {
    idea: 'a new replica reads a quorum of the old ones',
    section: 'Streaming from a quorum',
    bug: 'streaming ends when one source has finished',
    violates: 'Completeness',
    breaks: 'no row is lost if the first source',
    plant: ({ Streaming }) => ({
      Streaming: class extends Streaming {
        protected override hasEnoughSources(): boolean {
          return true
        }
      },
    }),
  },
  planted: [
    {
      bug: 'streaming ends after the first page',
      breaks: 'after the ring moves',
      plant: ({ Streaming }) => ({
        Streaming: class extends Streaming {
          protected override isLastPage(): boolean {
            return true
          }
        },
      }),
    },
    {
      bug: 'messages from another epoch are handled',
      breaks: 'no row is lost if a source has not',
      plant: ({ Streaming }) => ({
        Streaming: class extends Streaming {
          override receive(from: Address, words: readonly string[], now: Millis): void {
            super.receive(from, words.with(1, String(this.rows.ring.epoch)), now)
          }
        },
      }),
    },
    {
      bug: 'each node streams all its ranges, including those that it already had',
      violates: 'Minimal transfer',
      breaks: 'when an eighth node joins',
      plant: ({ Streaming }) => ({
        Streaming: class extends Streaming {
          protected override isNewReplica(member: Address, key: string): boolean {
            return this.rows.keepersOf(key).new.includes(member)
          }
        },
      }),
    },
  ],
})
