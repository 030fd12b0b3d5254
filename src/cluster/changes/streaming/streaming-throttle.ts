/**
 * Limits how often a node gossips its streaming progress. Each update reaches every member, so in a
 * large ring the interval grows with the number of nodes that stream, like that of RTCP's reports
 * (RFC 3550). The updates of all nodes together then keep a constant rate.
 *
 * The end of a stream, and any change in what it waits for, are gossiped at once.
 */
import type { Millis } from '../../../base/machine.js'
import type { HostId } from '../../../gossip/identity.js'
import { getAffectedReplicas } from '../../plan/affected-ranges.js'
import { findMemberIndex, type RingRecord } from '../../record/record.js'
import { usesMemberGroups } from '../state/member-groups.js'
import {
  decodeStreamProgress,
  STREAMING_REPORT_INTERVAL_MS,
  type StreamProgress,
} from '../wire/streaming-metadata.js'

const INTERVAL_PER_TARGET_MS: Millis = 250

/** Returns the least time between two updates from one node; 0 if updates are not throttled. */
export function getStreamingGossipInterval(record: RingRecord | undefined): Millis {
  if (record === undefined || !usesMemberGroups(record)) return 0
  const streaming = record.moves.filter(({ stage }) => stage === 'prepare')
  const targets = new Set(streaming.flatMap((move) => getAffectedReplicas(record, move).targets))
  const interval = targets.size * INTERVAL_PER_TARGET_MS
  return interval > STREAMING_REPORT_INTERVAL_MS ? interval : 0
}

export class StreamingThrottle {
  private readonly self: HostId
  /** When the next update may be gossiped; undefined while this node does not stream. */
  private nextAt: Millis | undefined
  private gossiped: readonly StreamProgress[] = []

  constructor(self: HostId) {
    this.self = self
  }

  /** Returns whether an update is to be gossiped. If not, the data plane soon sends a newer one. */
  admitUpdate(value: Uint8Array | null, record: RingRecord | undefined, now: Millis): boolean {
    const streams = value === null ? [] : decodeStreamProgress(value)
    if (streams.length === 0 || record === undefined) this.nextAt = undefined
    else {
      const interval = getStreamingGossipInterval(record)
      // All nodes start to stream together, so their first updates are spread over the interval.
      const position = (findMemberIndex(record, this.self) ?? 0) / record.members.length
      this.nextAt ??= now + position * interval
      if (interval > 0 && now < this.nextAt && !this.isUrgent(streams)) return false
      this.nextAt = now + interval
    }
    this.gossiped = streams
    return true
  }

  private isUrgent(streams: readonly StreamProgress[]): boolean {
    const hasEnded = this.gossiped.some(({ move }) => streams.every((each) => each.move !== move))
    return hasEnded || joinWaitReasons(streams) !== joinWaitReasons(this.gossiped)
  }
}

function joinWaitReasons(streams: readonly StreamProgress[]): string {
  return streams.flatMap(({ waitsFor }) => waitsFor).join()
}
