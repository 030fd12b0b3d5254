/**
 * Preloads the member table for simulations, because discovery among 10,000 nodes would take 10^8
 * pings. Agents never use this.
 */
import type { Millis } from '../../base/machine.js'
import type { MonitoredPeers } from '../probes/monitored-peers.js'
import type { MetadataSet } from '../wire/metadata-set.js'
import type { Identity } from '../identity.js'
import { NO_MEMBER, SELF, type MemberTable } from '../table/members.js'
import type { RumorQueue } from '../dissemination/rumors.js'

/** A member to preload. The same object may be shared by the tables of many nodes. */
export interface PresetMember {
  readonly identity: Identity
  /** The member's metadata. `Node.settle` exposes this name and `version`, so both are frozen. */
  readonly facts: MetadataSet
  /** The highest version in the metadata. */
  readonly version: number
}

interface PresetDeps {
  readonly members: MemberTable
  readonly monitoredPeers: MonitoredPeers
  readonly rumors: RumorQueue
}

/** Fills the first node's table from a list of members. */
export function preloadMembers(
  presets: readonly PresetMember[],
  deps: PresetDeps,
  now: Millis,
): void {
  const { members } = deps
  members.reserve(presets.length)
  for (const { identity, facts: metadata, version } of presets) {
    if (members.indexOfIdentity(identity) !== NO_MEMBER) continue
    const index = members.add({ identity, state: 'alive', incarnation: 0 }, now)
    if (index !== NO_MEMBER) members.setMetadata(index, metadata, version)
  }
  finishPreload(deps, now)
}

/** Fills another node's table by copying an already preloaded one. */
export function preloadFromTable(source: MemberTable, deps: PresetDeps, now: Millis): void {
  deps.members.copyFrom(source)
  finishPreload(deps, now)
}

function finishPreload({ monitoredPeers, rumors }: PresetDeps, now: Millis): void {
  rumors.forget(SELF)
  monitoredPeers.scheduleReselection(now)
}
