/**
 * Preloads the member table for simulations, because discovery among 10,000 nodes would take 10^8
 * pings. Agents never use this.
 */
import type { Millis } from '../../base/machine.js'
import type { Edges } from '../probes/edges.js'
import type { Facts } from '../wire/fact-set.js'
import type { Identity } from '../identity.js'
import { NO_ROW, SELF, type Members } from '../table/members.js'
import type { Rumors } from '../dissemination/rumors.js'

/** A member to preload. The same object may be shared by the tables of many nodes. */
export interface Settler {
  readonly identity: Identity
  readonly facts: Facts
  readonly version: number
}

interface Parts {
  readonly members: Members
  readonly edges: Edges
  readonly rumors: Rumors
}

/** Fills the first node's table from a list of members. */
export function settle(settlers: readonly Settler[], parts: Parts, now: Millis): void {
  const { members } = parts
  members.reserve(settlers.length)
  for (const { identity, facts, version } of settlers) {
    if (members.rowOf(identity) !== NO_ROW) continue
    const row = members.add({ identity, state: 'alive', incarnation: 0 }, now)
    if (row !== NO_ROW) members.setFacts(row, facts, version)
  }
  begin(parts, now)
}

/** Fills another node's table by copying an already preloaded one. */
export function settleLike(settled: Members, parts: Parts, now: Millis): void {
  parts.members.copy(settled)
  begin(parts, now)
}

function begin({ edges, rumors }: Parts, now: Millis): void {
  rumors.forget(SELF)
  edges.chooseAgain(now)
}
