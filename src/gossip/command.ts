/** The commands that the agent sends to the gossip state machine, and the handler for bans. */
import type { Millis } from '../base/machine.ts'
import type { HostId } from './identity.ts'
import { NO_MEMBER, SELF, type MemberTable, type MemberIndex } from './table/members.ts'
import type { Admission } from './membership/admission.ts'
import type { MissingMembers } from './table/missing-members.ts'
import { supersedes } from './precedence.ts'
import type { MemberTransitions } from './membership/member-transitions.ts'
import type { ResolvedSeeds } from './membership/seeds.ts'

/** A command to the gossip state machine. */
export type GossipCommand =
  /** Persists the generation. The node starts gossiping once that write completes. */
  | { readonly kind: 'start' }
  /** Replaces the seed list with freshly resolved addresses. At most 64 are kept. */
  | (ResolvedSeeds & { readonly kind: 'seeds' })
  /**
   * Sets a metadata entry of this node, or deletes it if the value is null. Rejected if it exceeds
   * the quota.
   */
  | { readonly kind: 'publish'; readonly key: string; readonly value: Uint8Array | null }
  /** Announces that this generation leaves the cluster. A `self.left` event follows. */
  | { readonly kind: 'leave' }
  /** Announces a shutdown without leaving the cluster. A `self.left` event follows. */
  | { readonly kind: 'drain' }
  /** Rejoins with a new generation after a leave. */
  | { readonly kind: 'rejoin' }
  /** Reports that the host's wall clock was changed. `wall` is in epoch milliseconds. */
  | { readonly kind: 'clock'; readonly wall: number }
  /**
   * Bans a host ID permanently, as `removed` or `replaced`. `left` ends only the current
   * generation, so the host may rejoin with a new one.
   */
  | {
      readonly kind: 'ban'
      readonly hostId: HostId
      /** The state that the member gets. */
      readonly as: 'removed' | 'replaced' | 'left'
    }

interface BanDeps {
  readonly members: MemberTable
  readonly missing: MissingMembers
  readonly transitions: MemberTransitions
  readonly admission: Admission
}

export function banMember(
  { hostId, as }: Extract<GossipCommand, { kind: 'ban' }>,
  { members, missing, transitions, admission }: BanDeps,
  now: Millis,
): void {
  const missingMember = missing.find(hostId)
  if (missingMember !== undefined)
    return void transitions.recordInactive({ ...missingMember, state: as }, now, now)
  const index = members.indexOfHost(hostId)
  const problem = validateBan(members, index, as)
  return problem === undefined
    ? admission.markGone(index, as, now)
    : transitions.rejectCommand('ban', problem)
}

/** Returns the reason for rejecting a ban, or undefined if it is allowed. */
function validateBan(
  members: MemberTable,
  index: MemberIndex,
  as: 'removed' | 'replaced' | 'left',
): string | undefined {
  if (index === SELF) return 'a node cannot ban itself'
  if (index === NO_MEMBER) return 'unknown host ID'
  const current = members.member(index)
  return supersedes({ state: as, incarnation: 0 }, current)
    ? undefined
    : `it is already ${current.state}`
}
