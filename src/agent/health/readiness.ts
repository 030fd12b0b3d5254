/**
 * The definition of readiness, for `/readyz`, `murmur health`, the health file and the metric
 * `murmur_ready`. An external store can cause only a warning, because it may wait for its agent.
 */
import { isLiveMember } from '../../gossip/member-status.ts'
import { describeUnresponsiveSeed } from '../../reports/findings/ring-findings.ts'
import type { ReplicaState } from '../../reports/replica-state.ts'
import type { GossipView, MemberView } from '../../gossip/view.ts'
import { isReliedOn } from '../../gossip/role.ts'
import type { SeedState } from '../net/seeds.ts'

export interface NotReadyReason {
  readonly code: string
  readonly message: string
}

export interface Readiness {
  readonly ready: boolean
  readonly reasons: readonly NotReadyReason[]
  /** Problems of a ready agent that fail `murmur health`, but must not fail a readiness probe. */
  readonly warnings?: readonly NotReadyReason[]
}

type SeedResolution = Pick<SeedState, 'seed' | 'addresses' | 'problem'>

export interface ReadinessInputs {
  readonly isStopping: boolean
  readonly hasStarted: boolean
  /** If the ring has banned this node, the reason. A banned node can never own ranges again. */
  readonly banned: string | undefined
  /** If this node's join was rejected or cancelled, the reason. */
  readonly rejected: string | undefined
  /** If this is an application host whose key no member accepts, the reason and the fix. */
  readonly lockedOut: string | undefined
  /** If the advertised address no longer leads to this node, the reason. */
  readonly lostAddress: string | undefined
  /** Why an external store that is connected serves nothing. */
  readonly storeProblems: readonly NotReadyReason[]
  /** Why the seeds have not led to a peer. Empty once a peer has been up, even if it is down now. */
  readonly seedProblems: readonly NotReadyReason[]
  /** Whether this node has a ring record, even one of which it is no member. */
  readonly hasRing: boolean
  /** The number of members of this node's ring, or 0 if it is a member of none. */
  readonly ringSize: number
  readonly isSearchingForPeers: boolean
  readonly isInLockGrace: boolean
  /** Whether it fetches its first ring record, replaces a member, or is an ephemeral non-member. */
  readonly isTakingItsPlace: boolean
  /** Undefined if the node is no replica: it has no data plane, or no share of a ring. */
  readonly replicaState: ReplicaState | undefined
}

interface NodeState {
  readonly ready: boolean
  /** Returns the state's reasons or warnings, or none if the node is not in this state. */
  readonly match: (node: ReadinessInputs) => readonly NotReadyReason[]
}

/** The first state that matches decides. A node that matches none is ready. */
const NODE_STATES: readonly NodeState[] = [
  { ready: false, match: (node) => when(node.isStopping, 'stopping') },
  { ready: false, match: (node) => when(!node.hasStarted, 'starting') },
  { ready: false, match: (node) => withMessage('node.banned', node.banned) },
  { ready: false, match: (node) => withMessage('node.outside', node.rejected) },
  // It cannot return by itself, so its autoscaler should replace it.
  { ready: false, match: (node) => withMessage('key.unknown', node.lockedOut) },
  { ready: false, match: (node) => (needsPeer(node) ? node.seedProblems : []) },
  // Stopping another node in these two states could cost the locks or the ring their quorum.
  { ready: false, match: (node) => when(node.isInLockGrace, 'locks.quiet') },
  { ready: false, match: (node) => when(node.isTakingItsPlace, 'ring.joining') },
  // Its clients would wait for its disk until their requests time out.
  { ready: false, match: (node) => when(node.replicaState === 'stalled', 'rows.stalled') },
  // It still serves its local clients, as far as it can reach its peers.
  { ready: true, match: (node) => withMessage('address.lost', node.lostAddress) },
  { ready: true, match: (node) => node.storeProblems },
  // These states may last until peers start or restart. An ordered start or a rollout gets to those
  // peers only once this node is ready. It still coordinates requests, and `murmur drain --if-safe`
  // keeps the replicas that are needed meanwhile from stopping.
  { ready: true, match: (node) => when(!node.hasRing, 'ring.none') },
  { ready: true, match: (node) => listReplicaWarnings(node.replicaState) },
  { ready: true, match: (node) => (node.ringSize > 1 ? node.seedProblems : []) },
]

const MESSAGES = {
  stopping: 'The agent is stopping.',
  starting: 'The agent has not stored its generation yet.',
  'locks.quiet':
    'Not voting on locks for a few seconds after a restart, until peers confirm that the local disk is not stale.',
  'ring.none': 'There is no ring yet.',
  'ring.joining': 'The node has not taken its place in the ring yet.',
  'rows.unconfirmed':
    'Not serving rows after a restart, until enough peers confirm that the local disk is not stale.',
  'rows.stalled': 'The store does not complete writes.',
  'rows.lost': 'Not serving rows until repair has restored those that the disk lost.',
  'rows.refused':
    'Not completing writes, because the disk is full or too slow, or the store fails.',
  'voter.mute': 'Not serving rows, because the disk is stale or failing.',
} as const

const REPLICA_CODES: Readonly<Record<ReplicaState, keyof typeof MESSAGES | undefined>> = {
  serving: undefined,
  unconfirmed: 'rows.unconfirmed',
  'non-voting': 'voter.mute',
  'lost-rows': 'rows.lost',
  stalled: 'rows.stalled',
  'rejecting-writes': 'rows.refused',
  slow: 'rows.refused',
  'store-down': undefined,
  unknown: 'rows.unconfirmed',
}

export function computeReadiness(node: ReadinessInputs): Readiness {
  for (const { ready, match } of NODE_STATES) {
    const reasons = match(node)
    if (reasons.length > 0)
      return ready ? { ready, reasons: [], warnings: reasons } : { ready, reasons }
  }
  return { ready: true, reasons: [] }
}

function listReplicaWarnings(state: ReplicaState | undefined): readonly NotReadyReason[] {
  const code = state && REPLICA_CODES[state]
  return code === undefined ? [] : when(true, code)
}

/** In a rolling restart, the next node must not stop before this one has found the others. */
function needsPeer({ ringSize, isSearchingForPeers }: ReadinessInputs): boolean {
  return ringSize === 0 || (ringSize > 1 && isSearchingForPeers)
}

function when(applies: boolean, code: keyof typeof MESSAGES): readonly NotReadyReason[] {
  return applies ? [{ code, message: MESSAGES[code] }] : []
}

function withMessage(code: string, message: string | undefined): readonly NotReadyReason[] {
  return message === undefined ? [] : [{ code, message }]
}

export function isLivePeer(member: MemberView): boolean {
  return !member.self && isLiveMember(member)
}

/** Whether a member is a live peer that is expected to stay. */
export function isFixedPeer(member: MemberView): boolean {
  return isLivePeer(member) && isReliedOn(member)
}

/** Explains why the seeds have not led to a peer. Empty if a peer is up. */
export function listSeedProblems(
  seeds: readonly SeedResolution[],
  view: GossipView,
): readonly NotReadyReason[] {
  return view.members.some(isFixedPeer) ? [] : seeds.flatMap((seed) => describeSeed(seed, view))
}

/** A seed with neither addresses nor a problem is this agent itself. */
function describeSeed(
  { seed, addresses, problem }: SeedResolution,
  view: GossipView,
): readonly NotReadyReason[] {
  if (problem !== undefined && addresses.length === 0) {
    return [{ code: 'seed.unresolvable', message: `Seed ${seed}: ${problem}; retrying.` }]
  }
  return addresses.flatMap((address) => {
    const seedView = view.seeds.find((each) => each.address === address)
    const label = address === seed ? address : `${seed} at ${address}`
    if (seedView?.state === 'foreign') {
      const message = `Seed ${label} does not belong to the cluster ${view.cluster}.`
      return [{ code: 'seed.foreign', message }]
    }
    const description = describeUnresponsiveSeed(seedView ?? { address })
    const tries = seedView?.leadsTo === undefined ? ` (${seedView?.tries ?? 0} tries)` : ''
    return [{ code: 'seed.silent', message: `Seed ${label} ${description}${tries}.` }]
  })
}
