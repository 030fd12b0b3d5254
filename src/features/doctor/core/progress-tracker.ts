/**
 * Measures for how long each range movement, and each node that lags behind the ring, has made no
 * progress. Every healthy change passes through these states, so only their duration tells a fault.
 */
import type { Millis, MonotonicMillis } from '../../../base/machine.ts'
import {
  getStoreKinds,
  listStreamProgress,
} from '../../../cluster/changes/wire/streaming-metadata.ts'
import { toMoveId } from '../../../cluster/record/batch.ts'
import { findBannedNode } from '../../../cluster/record/record.ts'
import type { RingView } from '../../../reports/ring-view.ts'
import { computeInformingPeriod } from '../../../gossip/dissemination/informing-budget.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { GossipView } from '../../../gossip/view.ts'

const MOVE_STALL_MS: Millis = 60_000
/** An external store reports only the end of a stream, so its silence says little. */
const EXTERNAL_STREAM_STALL_MS: Millis = 600_000
/** A new ring record normally reaches every node within a few gossip rounds. */
const NODE_STALL_MS: Millis = 10_000

export interface RingProgress {
  /** Whether a range movement has advanced recently. */
  isMoveAdvancing(id: string): boolean
  /** Whether a node has only just fallen behind, or has applied a record recently. */
  isNodeCatchingUp(hostId: HostId): boolean
}

/** For a diagnosis of a single moment, which has to report every wait. */
export const UNKNOWN_PROGRESS: RingProgress = {
  isMoveAdvancing: () => false,
  isNodeCatchingUp: () => false,
}

interface Position {
  /** Changes whenever there is progress. */
  readonly value: string
  /** How long `value` may stay the same. */
  readonly limitMs: Millis
}

interface TimedPosition extends Position {
  readonly since: MonotonicMillis
}

export class ProgressTracker {
  /** By movement ID. Each observation replaces both maps, which bounds them. */
  private moves: ReadonlyMap<string, TimedPosition> = new Map()
  private laggingNodes: ReadonlyMap<HostId, TimedPosition> = new Map()

  /**
   * Call it every few seconds, so that a stall is known before anyone asks.
   *
   * @param getView called only during a range movement, because a view of many members is costly
   */
  observe(ring: RingView, getView: () => GossipView, now: MonotonicMillis): RingProgress {
    const moves = addTimes(listMovePositions(ring, getView), this.moves, now)
    const nodes = addTimes(listLaggingPositions(ring), this.laggingNodes, now)
    this.moves = moves
    this.laggingNodes = nodes
    const isRecent = (position: TimedPosition | undefined): boolean =>
      position === undefined || now - position.since < position.limitMs
    return {
      isMoveAdvancing: (id) => isRecent(moves.get(id)),
      isNodeCatchingUp: (hostId) => isRecent(nodes.get(hostId)),
    }
  }
}

function addTimes(
  positions: readonly (readonly [string, Position])[],
  previous: ReadonlyMap<string, TimedPosition>,
  now: MonotonicMillis,
): Map<string, TimedPosition> {
  return new Map(
    positions.map(([key, position]) => {
      const before = previous.get(key)
      return [key, { ...position, since: before?.value === position.value ? before.since : now }]
    }),
  )
}

/** A movement advances when it enters a stage, a node finishes its part, or rows arrive. */
function listMovePositions(
  ring: RingView,
  getView: () => GossipView,
): (readonly [string, Position])[] {
  const { current } = ring
  if (current === null || current.record.moves.length === 0) return []
  const view = getView()
  const streams = listStreamProgress(view)
  const storeKinds = getStoreKinds(view)
  const reportDelayMs = computeInformingPeriod(view.members.length)
  return current.record.moves.map(({ id, since }) => {
    const { reason, missing = [] } = ring.blockedChanges.find((each) => each.id === id) ?? {}
    const received = streams
      .filter(({ move }) => toMoveId(move) === id)
      .map(({ fraction, bytes }) => `${fraction}:${bytes}`)
    const isExternal =
      reason?.code === 'wait.streaming' && missing.some((each) => storeKinds.get(each) === 'own')
    return [
      id,
      {
        value: [since, reason?.code, missing.length, ...received].join(' '),
        limitMs: (isExternal ? EXTERNAL_STREAM_STALL_MS : MOVE_STALL_MS) + reportDelayMs,
      },
    ]
  })
}

/** A node lags if it has an old record, or still runs after its decommission. */
function listLaggingPositions({ current, peers }: RingView): (readonly [HostId, Position])[] {
  if (current === null) return []
  const { record } = current
  return peers
    .filter(({ present }) => present)
    .filter(
      ({ hostId, epoch }) => epoch < record.epoch || findBannedNode(record, hostId)?.as === 'left',
    )
    .map(({ hostId, epoch }) => [hostId, { value: String(epoch), limitMs: NODE_STALL_MS }])
}
