/** Scenarios of joins and leaves, used by the checks and the figure of chapter 24. */
import type { Millis } from '../../src/base/machine.ts'
import { requestChange } from './clients.ts'
import { ringFrom, wordOf, type Proposer, type Ring, type RingMember } from './given/agreed.ts'
import { Mistake, type Cluster, type ClusterOptions, type MakeCluster } from './given/cluster.ts'
import type { Part, Parts } from './given/node.ts'
import { namesIn } from './given/ring.ts'
import { ringOf } from './solution/ring.ts'

export const FIVE = ['n1', 'n2', 'n3', 'n4', 'n5']

interface Proposal {
  readonly at: Millis
  readonly by: string
  readonly ring: Ring
}

interface Outcome {
  readonly nodes: Cluster
  /** Describes a node that lacks the expected ring. */
  readonly mismatch: string | undefined
  /** From the requests until all nodes have that ring. */
  readonly took: Millis
}

/** From chapter 27 on, proposals go to `moving`. */
export function findProposer(parts: Parts): (Part & Partial<Proposer>) | undefined {
  return parts['moving'] ?? parts['ballot']
}

/** Starts a cluster whose ring has n1 to n5, and records what its members propose. */
export function startWithFiveMembers(
  cluster: MakeCluster,
  count: number,
  seed: number,
  options: ClusterOptions,
): { nodes: Cluster; proposals: readonly Proposal[] } {
  const proposals: Proposal[] = []
  const nodes = cluster(count, seed, {
    ...options,
    seeds: FIVE.length,
    adapt: (parts, by) => {
      const proposer = findProposer(parts)
      const propose = proposer?.propose?.bind(proposer)
      if (proposer !== undefined && propose !== undefined)
        proposer.propose = (ring, at) => {
          // Paxos ignores the proposals of other nodes.
          if (ring.old.some(({ name }) => name === nodes.addressOf(by)))
            proposals.push({ at, by, ring })
          propose(ring, at)
        }
      return options.adapt?.(parts, by) ?? parts
    },
  })
  nodes.run(3000)
  return { nodes, proposals }
}

/** Counts the different rings that were proposed, and those beyond the first for their epoch. */
export function countProposals(all: readonly Proposal[]): { rings: number; competing: number } {
  const rings = new Set(all.map(({ ring }) => wordOf(ring))).size
  return { rings, competing: rings - new Set(all.map(({ ring }) => ring.epoch)).size }
}

/** Returns the share of the keys that each member owns, from 0 to 1. */
export function getShares(members: readonly RingMember[]): Map<string, number> {
  const entries = ringOf(members)
  const shares = new Map(members.map(({ name }) => [name, 0]))
  let start = (entries.at(-1)?.token ?? 0) - 2 ** 32
  for (const { name, token } of entries) {
    shares.set(name, (shares.get(name) ?? 0) + (token - start) / 2 ** 32)
    start = token
  }
  return shares
}

function findLatestWord({ told }: Cluster, name: string): string | undefined {
  const event = told.findLast((each) => each.by === name && each.event.kind === 'ring')?.event
  return event?.kind === 'ring' ? event.members : undefined
}

export function getLatestRing(nodes: Cluster, name: string): Ring {
  const word = findLatestWord(nodes, name)
  if (word === undefined) throw new Mistake(`${name} has adopted no ring`)
  return ringFrom(word)
}

/**
 * Runs until the latest ring of each asked node has exactly these members.
 * @returns a description of a node that has another ring when the time is up
 */
export function awaitRing(
  nodes: Cluster,
  limit: Millis,
  members: readonly string[],
  asked = members,
): string | undefined {
  const wanted = members.map(nodes.addressOf).sort().join()
  const getMembers = (name: string): string[] | undefined => {
    const word = findLatestWord(nodes, name)
    return word === undefined ? undefined : namesIn(word).sort()
  }
  const findMismatch = () => asked.find((name) => getMembers(name)?.join() !== wanted)
  const end = nodes.now + limit
  while (findMismatch() !== undefined && nodes.now < end) nodes.run(500)
  const name = findMismatch()
  if (name === undefined) return undefined
  const ring = getMembers(name)
  return `${name} has ${ring === undefined ? 'adopted no ring' : `a ring of ${ring.length}`}`
}

/** n1 crashes. Once the failure detectors have had time to notice, n6 asks to join. */
export function joinWithoutFirst(cluster: MakeCluster, seed: number, limit: Millis): Outcome {
  const { nodes } = startWithFiveMembers(cluster, 6, seed, { stableRounds: 2 })
  nodes.fault({ kind: 'crash', nodes: ['n1'] })
  nodes.run(15_000)
  const from = nodes.now
  requestChange(nodes, 'n6', 'join')
  const mismatch = awaitRing(nodes, limit, nodes.names, nodes.names.slice(1))
  return { nodes, mismatch, took: nodes.now - from }
}

/** Two members leave and three nodes join at once. The links are slow, so ballots can overlap. */
export function burst(
  cluster: MakeCluster,
  seed: number,
  stableRounds: number,
): Outcome & ReturnType<typeof countProposals> {
  const link = { delay: { kind: 'uniform', from: 60, to: 100 } } as const
  const { nodes, proposals } = startWithFiveMembers(cluster, 8, seed, { link, stableRounds })
  const from = nodes.now
  for (const name of ['n4', 'n5']) requestChange(nodes, name, 'leave')
  for (const name of ['n6', 'n7', 'n8']) requestChange(nodes, name, 'join')
  const mismatch = awaitRing(nodes, 40_000, ['n1', 'n2', 'n3', 'n6', 'n7', 'n8'])
  return { nodes, mismatch, took: nodes.now - from, ...countProposals(proposals) }
}
