/** Draws what an agent can know of its cluster: a ring at any stage, and members in every state. */
import { at } from '../../src/base/assert.ts'
import {
  LOAD_METADATA_KEY,
  REPLICA_STATE_METADATA_KEY,
  STORE_STATUS_METADATA_KEY,
  TOKENS_METADATA_KEY,
} from '../../src/base/metadata-keys.ts'
import type { Random } from '../../src/base/random.ts'
import type { JoiningNode, RingChange } from '../../src/cluster/change-request.ts'
import { encodeLoad } from '../../src/cluster/changes/wire/load-metadata.ts'
import { generateInitialTokens } from '../../src/cluster/initial-tokens.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { encodeReplicaState } from '../../src/reports/replica-state.ts'
import type { RingView } from '../../src/reports/ring-view.ts'
import { encodeStoreStatus } from '../../src/reports/metadata/store-metadata.ts'
import type { GossipView, MemberView } from '../../src/gossip/view.ts'
import { networkTopologyStrategy, simpleStrategy } from '../../src/ring/replication.ts'
import { createJoiningNode, finishMoves, planChanges } from './fixture.ts'
import { createGossipView, createMember, createPeerView, createRingView } from './views.ts'

/**
 * A `stopped` agent has said goodbye in gossip, an `unseen` one has been silent since the observer
 * started, and a `misconfigured` one announces another location than the ring has for it.
 */
const FAULTS = [
  'suspect',
  'down',
  'stopped',
  'unseen',
  'store-down',
  'disk-full',
  'non-voting',
  'misconfigured',
] as const
export type Condition = 'healthy' | (typeof FAULTS)[number]

export interface DrawnCluster {
  readonly view: GossipView
  readonly ring: RingView
  /** By host ID. */
  readonly conditions: ReadonlyMap<string, Condition>
}

const TOKENS = 4

/** The observer is n1. The ring may not exist yet, and may be in the middle of any change. */
export function drawCluster(random: Random): DrawnCluster {
  const dcs = random.pick([['dc1'], ['east', 'west'], ['a=b', 'c, d'], ['x', 'y', 'z']])
  const createNode = (number: number, dc = random.pick(dcs), tokens = TOKENS): JoiningNode =>
    createJoiningNode(`n${number}@${dc}/r${random.pick([1, 2, 3])}`, tokens, MAX_FEATURE_LEVEL)
  const owners = Array.from({ length: random.pick([3, 4, 5, 7, 9]) }, (_, i) =>
    createNode(i + 1, at(dcs, i % dcs.length)),
  )
  const founders = [...owners, ...random.pick([[], [createNode(20, 'third', 0)]])]
  const joiner = createNode(30)
  const encoded = random.pick([false, true, true, true, true])
    ? drawHistory(random, createFirstRecord(founders, 0), dcs, joiner)
    : null

  const faultRate = random.pick([0, 1, 3])
  const drawCondition = (name: string): Condition => {
    if (random.pick([0, 1, 2, 3, 4]) >= faultRate) return 'healthy'
    return name === 'n1' ? 'misconfigured' : random.pick(FAULTS)
  }
  const nodes = [...founders, joiner].map((node) => ({ node, condition: drawCondition(node.name) }))
  const agents = nodes
    .filter(({ condition }) => condition !== 'unseen')
    .map(({ node, condition }) => createAgent(node, condition))
  const gossipOnly = random.pick([
    [],
    [createMember('n40', { role: 'gossip-only', tokenCount: 0 })],
  ])
  const peers = nodes.flatMap(({ node, condition }) => {
    if (encoded === null || condition === 'unseen') return []
    const present = condition !== 'down' && condition !== 'stopped'
    return createPeerView(node.name, encoded, { present, votes: condition !== 'non-voting' })
  })
  const awaitsRecord = encoded === null && random.pick([true, false])
  return {
    view: createGossipView(...agents, ...gossipOnly),
    ring: createRingView(encoded, { peers, awaitsRecord }),
    conditions: new Map(nodes.map(({ node, condition }) => [node.hostId, condition])),
  }
}

/** Creates keyspaces, completes some changes, and starts one more. The planner may refuse any. */
function drawHistory(
  random: Random,
  first: EncodedRecord,
  dcs: readonly string[],
  joiner: JoiningNode,
): EncodedRecord {
  const drawReplication = () => {
    const drawFactor = (): number => random.pick([1, 2, 3, 3])
    const used = random.pick([dcs, dcs, dcs.slice(-1), []])
    return used.length === 0
      ? simpleStrategy(drawFactor())
      : networkTopologyStrategy(Object.fromEntries(used.map((dc) => [dc, drawFactor()])))
  }
  const drawChange = (): RingChange => {
    const { hostId } = random.pick(first.record.members.slice(1))
    return random.pick<RingChange>([
      { kind: 'join', who: joiner },
      { kind: 'leave', hostId, force: true },
      { kind: 'replace', hostId, by: joiner, loseData: true },
      { kind: 'reweight', hostId, weight: 100 },
      { kind: 'rebalance', bar: 1001 },
      { kind: 'alter', name: 'shop', replication: drawReplication() },
    ])
  }
  let ring = first
  for (const name of random.pick([[], ['shop'], ['shop'], ['shop', 'logs']]))
    ring = startChange(ring, { kind: 'create', name, replication: drawReplication() })
  for (let left = random.pick([0, 1, 2]); left > 0; left--)
    ring = finishMoves(startChange(ring, drawChange()))
  return random.pick([true, true, false]) ? startChange(ring, drawChange()) : ring
}

function startChange(ring: EncodedRecord, change: RingChange): EncodedRecord {
  const result = planChanges(ring, [change])
  return (result.kind === 'next' ? encodeRecord(result.record) : undefined) ?? ring
}

function createAgent(node: JoiningNode, condition: Condition): MemberView {
  const { name, hostId, dc, rack, tokens: tokenCount } = node
  const metadata: [string, Uint8Array][] = [
    [LOAD_METADATA_KEY, encodeLoad(1000 * Number(name.slice(1)))],
    [TOKENS_METADATA_KEY, generateInitialTokens(hostId, tokenCount)],
  ]
  if (condition === 'store-down')
    metadata.push([STORE_STATUS_METADATA_KEY, encodeStoreStatus({ state: 'down', address: null })])
  if (condition === 'disk-full')
    metadata.push([REPLICA_STATE_METADATA_KEY, encodeReplicaState('rejecting-writes')])
  return createMember(name, {
    dc,
    rack,
    tokenCount,
    facts: metadata.map(([key, value]) => ({ key, value, version: 1 })),
    ...(condition === 'suspect' && { liveness: 'suspect' }),
    ...(condition === 'down' && { liveness: 'down' }),
    ...(condition === 'stopped' && { liveness: 'down', gone: 'left' }),
    ...(condition === 'misconfigured' && { dc: 'elsewhere', rack: 'r9', tokenCount: 7 }),
  })
}
