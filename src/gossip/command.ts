/** The commands that the agent can give to the gossip state machine, and the ban of a member. */
import type { Address, Millis } from '../base/machine.js'
import type { HostId } from './identity.js'
import { NO_ROW, SELF, type Members, type RowNumber } from './table/members.js'
import type { FailureDetector } from './detector/failure-detector.js'
import type { Missing } from './table/missing.js'
import { supersedes } from './precedence.js'
import type { Roster } from './membership/roster.js'

/** What a node can be told about its membership. */
export type GossipCommand =
  /** Stores the generation; everything else begins once that is stored. */
  | { readonly kind: 'start' }
  /** The seeds as resolved just now; replaces the former list. At most 64 are kept. */
  | {
      readonly kind: 'seeds'
      readonly addresses: readonly Address[]
      /** Whether further ones are named, and have no address yet. */
      readonly unresolved?: boolean | undefined
    }
  /** Sets or (null) deletes a fact about oneself. Refused over the quota. */
  | { readonly kind: 'publish'; readonly key: string; readonly value: Uint8Array | null }
  /** Announces leaving for this generation; `self.left` follows. */
  | { readonly kind: 'leave' }
  /** Announces going down without leaving; `self.left` follows. */
  | { readonly kind: 'drain' }
  /** After a leave: a new generation. */
  | { readonly kind: 'rejoin' }
  /** The host's wall clock was set: epoch milliseconds. */
  | { readonly kind: 'clock'; readonly wall: number }
  /**
   * Bans a host id for ever, as `removed` or `replaced`; as `left` it ends the present generation
   * alone, and the host id may come back with the next.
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

/** Why a ban is refused, or undefined where it is not. */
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
