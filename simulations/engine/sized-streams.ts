/**
 * The data plane of a scenario whose nodes hold data. It has no rows: the streams of a movement take
 * as long as its busiest nodes need to stream and verify, which `murmur plan change` predicts too.
 *
 * That can be hours, in which the nodes only probe. They therefore run for the first seconds, and
 * the rest is added to the times that the run reports.
 */
import { assertDefined, at } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { computeMoveTransfers } from '../../src/cluster/plan/affected-ranges.ts'
import { toMoveId } from '../../src/cluster/record/batch.ts'
import type { RingRecord } from '../../src/cluster/record/record.ts'
import { streamThroughput } from '../../src/cluster/stream-throughput.ts'
import { findBusiestShare } from '../../src/ring/streaming-work.ts'
import type { VirtualHost } from './host.ts'
import type { PlannedRing } from './scenario.ts'
import type { World } from './world.ts'

/** Long enough for gossip to settle. */
const SIMULATED_STREAMING_MS: Millis = 10_000

const BYTES_PER_MS_AT_1_MIB_PER_S = 2 ** 20 / 1000

export class SizedStreams {
  private readonly world: World
  private readonly ring: PlannedRing
  private readonly faultsEndAt: Millis
  /** For how long the nodes run while a movement streams, by its ID; bounded by the run. */
  private readonly simulatedSpans = new Map<string, Millis>()
  /** At most one per movement. */
  private readonly skips: { readonly at: Millis; readonly span: Millis }[] = []

  /**
   * Keeps the world's event listener.
   * @param faultsEndAt no time is left out before this
   */
  constructor(world: World, ring: PlannedRing, faultsEndAt: Millis) {
    this.world = world
    this.ring = ring
    this.faultsEndAt = faultsEndAt
    const { onEvent } = world
    world.onEvent = (entry) => {
      onEvent(entry)
      if (entry.event.kind === 'ring.copy') this.stream(world.host(entry.by), entry.event.move)
    }
  }

  /** Converts a time of the world to the time since the requests, including what was left out. */
  toElapsed(time: Millis): Millis {
    const earlier = this.skips.filter((skip) => skip.at <= time)
    return earlier.reduce((sum, { span }) => sum + span, time - this.ring.requestedAt)
  }

  private stream(host: VirtualHost, streamId: string): void {
    const { world } = this
    const { record } = assertDefined(host.node?.record, 'the record of a node that streams')
    const id = toMoveId(streamId)
    const span = this.simulatedSpans.get(id) ?? this.startMovement(record, id)
    world.after(span, () => world.sendCommand(host, { kind: 'copied', move: streamId }))
  }

  private startMovement(record: RingRecord, id: string): Millis {
    const { world } = this
    const duration = this.computeDuration(record, id)
    const end = this.toElapsed(world.now) + duration
    const span = Math.min(duration, Math.max(SIMULATED_STREAMING_MS, this.faultsEndAt - world.now))
    this.simulatedSpans.set(id, span)
    // A concurrent movement may have left out part of the same time.
    world.after(span, () => {
      this.skips.push({ at: world.now, span: Math.max(0, end - this.toElapsed(world.now)) })
    })
    return span
  }

  private computeDuration(record: RingRecord, id: string): Millis {
    const { dataBytes, dead, settings } = this.ring
    const { streamThroughput: throughput = streamThroughput.default } = settings
    const move = record.moves.find((each) => each.id === id)
    if (move === undefined || throughput === 0) return 0
    const deadIds = new Set(dead.map((name) => this.world.host(name).hostId))
    const isDead = (hostId: string): boolean => deadIds.has(hostId)
    const transfers = computeMoveTransfers(record, move, at(record.keyspaces, 0)).filter(
      ({ source, others }) => [source ?? [], others].flat().some((old) => !isDead(old.id)),
    )
    const share = findBusiestShare(transfers, isDead, true)
    return (dataBytes * share) / (throughput * BYTES_PER_MS_AT_1_MIB_PER_S)
  }
}
