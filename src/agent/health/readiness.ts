/** Computes whether an agent is ready and, if not, the reasons. */
import { isLiveMember } from '../../gossip/member-status.js'
import { describeUnresponsiveSeed } from '../../cluster/reports/findings/ring-findings.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import type { SeedState } from '../net/seeds.js'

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
  readonly stopping: boolean
  readonly view: GossipView
  readonly seeds: readonly SeedResolution[]
  /**
   * Whether a peer was ever up. An agent that has joined once stays ready, even if it is alone
   * later.
   */
  readonly joined: boolean
  /** If the ring has banned this node, the reason. A banned node can never own ranges again. */
  readonly banned: string | undefined
}

/**
 * The agent works, but does not vote on locks yet. Stopping another voter now could cost the
 * quorum.
 */
export const NOT_READY_LOCK_GRACE: Readiness = {
  ready: false,
  reasons: [
    {
      code: 'locks.quiet',
      message:
        'Not voting on locks for a few seconds after a restart, until peers confirm that the local disk is not stale.',
    },
  ],
}

/**
 * An ephemeral agent has not joined yet, or an agent has not finished taking the place of a member.
 * A redeploy that stops the next node now may cost the ring its quorum.
 */
export const NOT_READY_JOINING: Readiness = {
  ready: false,
  reasons: [{ code: 'ring.joining', message: 'The node has not taken its place in the ring yet.' }],
}

/**
 * The agent stores rows, but may not serve them yet. It counts as ready, because it waits for its
 * peers, and an ordered start of the whole cluster starts those only once this agent is ready.
 */
export const READY_WITH_DISK_UNCONFIRMED: Readiness = {
  ready: true,
  reasons: [],
  warnings: [
    {
      code: 'rows.unconfirmed',
      message:
        'Not serving rows after a restart, until enough peers confirm that the local disk is not stale.',
    },
  ],
}

export function computeReadiness(inputs: ReadinessInputs): Readiness {
  const reasons = listNotReadyReasons(inputs)
  return { ready: reasons.length === 0, reasons }
}

export function isLivePeer(member: MemberView): boolean {
  return !member.self && isLiveMember(member)
}

function listNotReadyReasons({
  stopping,
  view,
  seeds,
  joined,
  banned,
}: ReadinessInputs): readonly NotReadyReason[] {
  if (stopping) return [{ code: 'stopping', message: 'The agent is stopping.' }]
  if (!view.started) {
    return [{ code: 'starting', message: 'The agent has not stored its generation yet.' }]
  }
  if (banned !== undefined) return [{ code: 'node.banned', message: banned }]
  return joined ? [] : seeds.flatMap((seed) => listSeedProblems(seed, view))
}

/**
 * Explains why a seed has not led to a peer. A seed with neither addresses nor a problem is this
 * agent itself.
 */
function listSeedProblems(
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
