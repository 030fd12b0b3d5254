/**
 * The part of the resolver (`change-state.ts`) that judges a departure by its node's ban. It serves
 * requests that found the node gone already, and repeated commands.
 */
import { memoize } from '../base/collections/cache.ts'
import {
  CONFIRMING_BANS,
  confirmsDeparture,
  type DepartureKind,
} from '../cluster/changes/requests/departures.ts'
import { listMoveParts } from '../cluster/record/batch.ts'
import { readReasons } from '../cluster/record/record-reasons.ts'
import { describeReason } from '../cluster/record/reason-text.ts'
import { findRingMember, type BannedNode, type RingRecord } from '../cluster/record/record.ts'
import type { HostId } from '../gossip/identity.ts'
import type { RingView } from './ring-view.ts'

type History = RingView['history']

export interface DepartureState {
  readonly state: 'done' | 'refused'
  readonly why: string
}

/** The node that a request names as the successor. It has no host ID if no such node is known. */
interface Successor {
  readonly name: string
  readonly hostId: HostId | undefined
}

const DEPARTURE_TEXTS: Readonly<Record<BannedNode['as'], string>> = {
  left: 'decommissioned',
  removed: 'removed',
  replaced: 'replaced',
  cancelled: 'banned when its join was cancelled',
}

/** Returns whether a node has departed in the way that a request asks for. */
export function getDepartureState(
  kind: DepartureKind,
  ban: BannedNode,
  history: History,
  successor?: Successor,
): DepartureState {
  const why = `${ban.name} was ${DEPARTURE_TEXTS[ban.as]}`
  if (!confirmsDeparture(ban, kind))
    return { state: 'refused', why: `${why}, not ${DEPARTURE_TEXTS[CONFIRMING_BANS[kind][0]]}` }
  if (successor !== undefined && !mayHaveSucceeded(successor.hostId ?? '', ban, history))
    return {
      state: 'refused',
      why: `${ban.name} is gone, but ${successor.name} is not in its place`,
    }
  if (!hasLeftWhileDown(ban, history)) return { state: 'done', why }
  return { state: 'done', why: describeReason({ code: 'leave.while-down', node: ban.name }) }
}

/**
 * A ban does not name the successor. The records around it do, so once the history has lost those,
 * any member may have been the one.
 */
function mayHaveSucceeded(successor: HostId, ban: BannedNode, history: History): boolean {
  const current = history.at(-1)?.record
  const state = current && findRingMember(current, successor)?.state
  if (state === undefined || state === 'joining') return false
  const before = findRecord(history, ban.epoch - 1)
  const after = findRecord(history, ban.epoch)
  if (before === undefined || after === undefined) return true
  if (ban.as === 'cancelled') return findRingMember(before, successor)?.state !== 'normal'
  const move = listMoveParts(before).find(({ nodes }) => nodes.includes(ban.hostId))
  if (move !== undefined) return move.by === successor
  // Without data to move, one record exchanges the two.
  return !findRingMember(before, successor) && findRingMember(after, successor) !== undefined
}

/** Whether the history shows that a node was down when its decommission completed. */
export function hasLeftWhileDown({ name, as, epoch }: BannedNode, history: History): boolean {
  const record = as === 'left' ? findRecord(history, epoch) : undefined
  return record !== undefined && listDownLeavers(record).includes(name)
}

/** Cached, because each poll of the cluster's description asks for every ban. */
const listDownLeavers = memoize((record: RingRecord): readonly string[] =>
  readReasons(record).flatMap(({ reason }) =>
    reason?.code === 'leave.while-down' ? reason.node : [],
  ),
)

function findRecord(history: History, epoch: number): RingRecord | undefined {
  return history.findLast(({ record }) => record.epoch === epoch)?.record
}
