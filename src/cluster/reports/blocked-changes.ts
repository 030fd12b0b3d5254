/**
 * Adds to each blocked change the external stores that hold it up. The planner knows only which
 * nodes it waits for, and their agents may all be running.
 */
import { createAdvice } from '../../base/advice.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView } from '../../gossip/view.js'
import { getAffectedReplicas } from '../plan/affected-ranges.js'
import type { BlockedChange } from '../plan/planner-result.js'
import { getNodeName, type RingRecord } from '../record/record.js'
import { adviseStoreStart, describeDownStores } from './findings/store-findings.js'
import type { RingView } from './ring-view.js'
import { findDownStores } from './store-metadata.js'

export interface ExplainedChange extends BlockedChange {
  /** The names of the nodes that the change needs and whose store is down. */
  readonly storesDown?: readonly string[]
}

export function listBlockedChanges(view: GossipView, ring: RingView): readonly ExplainedChange[] {
  const record = ring.current?.record
  if (record === undefined || ring.blockedChanges.length === 0) return ring.blockedChanges
  const downStores = [...findDownStores(view)]
  return ring.blockedChanges.map((blocked) => {
    const storesDown = downStores
      .filter((hostId) => isStoreNeeded(record, blocked, hostId))
      .map((hostId) => getNodeName(record, hostId))
    if (storesDown.length === 0) return blocked
    const why = `${blocked.why}; ${describeDownStores(storesDown)}`
    // Advice on agents that are down comes first.
    const advice = blocked.steps === undefined && createAdvice(adviseStoreStart(storesDown))
    return { ...blocked, why, storesDown, ...advice }
  })
}

/** A store applies epochs, streams ranges in, and is the source for other stores that do. */
function isStoreNeeded(
  record: RingRecord,
  { id, reason, missing }: BlockedChange,
  hostId: HostId,
): boolean {
  const move = record.moves.find((each) => each.id === id)
  if (move === undefined) return false
  if (reason?.code === 'wait.epoch') return missing.includes(hostId)
  if (reason?.code !== 'wait.streaming') return false
  const { oldGroups } = getAffectedReplicas(record, move)
  return missing.includes(hostId) || oldGroups.some((group) => group.includes(hostId))
}
