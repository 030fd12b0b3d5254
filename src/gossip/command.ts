/** The commands that the agent sends to the gossip state machine, and the handler for bans. */
import type { Address, Millis } from '../base/machine.js'
import type { HostId } from './identity.js'
import { NO_ROW, SELF, type Members, type RowNumber } from './table/members.js'
import type { FailureDetector } from './detector/failure-detector.js'
import type { Missing } from './table/missing.js'
import { supersedes } from './precedence.js'
import type { Roster } from './membership/roster.js'

/** A command to the gossip state machine. */
export type GossipCommand =
  /** Persists the generation. The node starts gossiping once that write completes. */
  | { readonly kind: 'start' }
  /** Replaces the seed list with freshly resolved addresses. At most 64 are kept. */
  | {
      readonly kind: 'seeds'
      readonly addresses: readonly Address[]
      /** Whether some configured seed names have not resolved yet. */
      readonly unresolved?: boolean | undefined
    }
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
      readonly as: 'removed' | 'replaced' | 'left'
    }

interface Banning {
  readonly members: Members
  readonly missing: Missing
  readonly roster: Roster
  readonly detector: FailureDetector
}

export function ban(
  { hostId, as }: Extract<GossipCommand, { kind: 'ban' }>,
  { members, missing, roster, detector }: Banning,
  now: Millis,
): void {
  const lost = missing.find(hostId)
  if (lost !== undefined) return void roster.record({ ...lost, state: as }, now, now)
  const row = members.rowOfHost(hostId)
  const problem = problemOfBan(members, row, as)
  return problem === undefined ? detector.bury(row, as, now) : roster.refused('ban', problem)
}

/** Returns the reason for rejecting a ban, or undefined if it is allowed. */
function problemOfBan(
  members: Members,
  row: RowNumber,
  as: 'removed' | 'replaced' | 'left',
): string | undefined {
  if (row === SELF) return 'a node cannot ban itself'
  if (row === NO_ROW) return 'unknown host ID'
  const held = members.member(row)
  return supersedes({ state: as, incarnation: 0 }, held) ? undefined : `it is already ${held.state}`
}
