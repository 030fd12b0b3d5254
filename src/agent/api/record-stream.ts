/**
 * `GET /v1/watch?from=EPOCH`: ring records as server-sent events, in order and without gaps or
 * duplicates. An event's ID is its epoch, so a client can resume. If this agent lacks a record, the
 * stream waits while the record may still be fetched from peers. After that, the client gets an
 * error with the oldest available epoch or, if the stream has begun, a final `trimmed` event.
 *
 * A recovery reuses epochs that the lost majority had used. A client that has seen those epochs
 * receives the records from that point again, with the next `generation`.
 */
import type { ServerResponse } from 'node:http'
import { formatMoveLabel } from '../../cluster/plan/stages.ts'
import { listMoveParts } from '../../cluster/record/batch.ts'
import type { EncodedRecord } from '../../cluster/record/record-codec.ts'
import { getClusterId, type RingRecord } from '../../cluster/record/record.ts'
import type { RingView } from '../../reports/ring-view.ts'
import { describeReplication } from '../../ring/replication.ts'
import type { Journal } from '../events/journal.ts'
import { PrivateStream, type MayRead } from './private-stream.ts'
import { withholdFromRecord } from './private-texts.ts'
import { StreamSet } from './stream-set.ts'
import { describeReasons, readDecisions } from '../../cluster/record/record-reasons.ts'
import { toReasonFields, toReasonsJson } from '../../reports/reason-json.ts'
import type { Scope } from '../system/scope.ts'

/**
 * The last record that a watcher has received. APIs that also accept a number treat it as the first
 * epoch to send.
 */
interface WatchPosition {
  readonly epoch: number
  /** The number of recoveries before that record. */
  readonly generation: number
}

/**
 * Formats the epoch with one leading zero per recovery. Clients that parse the ID
 * as a number still get the epoch.
 */
function formatEventId({ epoch, generation }: WatchPosition): string {
  return '0'.repeat(generation) + String(epoch)
}

/** Parses an event ID. Returns undefined if it is invalid. */
export function parseWatchPosition(id: string): WatchPosition | undefined {
  const epoch = Number(id)
  const [zeros = ''] = /^0*(?=\d)/.exec(id) ?? []
  const isEpoch = Number.isSafeInteger(epoch) && epoch >= -1
  return isEpoch ? { epoch, generation: zeros.length } : undefined
}

/** The ring records that the node has, and whether it is still fetching older ones. */
type RingHistory = Pick<RingView, 'history' | 'isFetchingHistory'>

export class RecordStream extends StreamSet {
  private readonly journal: Journal
  private readonly ring: () => RingHistory

  constructor(scope: Scope, journal: Journal, ring: () => RingHistory, maxSubscribers?: number) {
    super(scope, undefined, maxSubscribers)
    this.journal = journal
    this.ring = ring
  }

  /**
   * Starts streaming. The caller must have checked that a ring exists.
   *
   * @param after where to start, or undefined for the current record
   * @returns the oldest available epoch if the requested one has been trimmed, otherwise undefined
   */
  serve(
    response: ServerResponse,
    after: WatchPosition | number | undefined,
    mayRead?: MayRead,
  ): number | undefined {
    const ringHistory = this.ring()
    const oldest = ringHistory.history[0]?.record.epoch ?? 0
    let position = after ?? ringHistory.history.at(-1)?.record.epoch ?? 0
    const next = getNextEpoch(position, ringHistory)
    if (next < oldest && !ringHistory.isFetchingHistory) return oldest
    const previous = ringHistory.history.findLast(({ record }) => record.epoch < next)
    const { generation } =
      typeof position === 'object' ? position : (previous?.record ?? { generation: 0 })
    const preamble = `id: ${formatEventId({ epoch: next - 1, generation })}\n: records of the ring\n\n`
    const stream = new PrivateStream<RecordJson>({
      mayRead,
      withhold: withholdFromRecord,
      format: formatRecordEvent,
      write: (text) => this.write(response, text),
    })
    const unsubscribe = this.journal.subscribe(({ event }) => {
      if (event === 'ring.changed' || event === 'ring.recalled')
        position = this.sendNewRecords(response, stream, position)
    })
    const records = getRecordsAfter(position, ringHistory)
    this.openStream(response, preamble + stream.pass(records.map(toRecordJson)), unsubscribe)
    position = records.at(-1)?.record ?? position
    return undefined
  }

  /** @returns the watcher's new position */
  private sendNewRecords(
    response: ServerResponse,
    stream: PrivateStream<RecordJson>,
    position: WatchPosition | number,
  ): WatchPosition | number {
    const ringHistory = this.ring()
    const next = getNextEpoch(position, ringHistory)
    const oldest = ringHistory.history[0]?.record.epoch ?? 0
    if (next < oldest && !ringHistory.isFetchingHistory)
      response.end(`event: trimmed\ndata: ${JSON.stringify({ next, oldest })}\n\n`)
    const records = getRecordsAfter(position, ringHistory)
    if (records.length > 0) this.write(response, stream.pass(records.map(toRecordJson)))
    return records.at(-1)?.record ?? position
  }
}

/**
 * Returns the next epoch to send. It can go backwards if the watcher's last record predates a
 * recovery.
 */
function getNextEpoch(position: WatchPosition | number, { history }: RingHistory): number {
  // Epochs start at 1.
  if (typeof position === 'number') return Math.max(1, position)
  const recovered = history.find(({ record }) => record.generation > position.generation)
  return Math.min(position.epoch + 1, recovered?.record.epoch ?? Infinity)
}

/**
 * Returns the records to send next. Empty if the history has a gap, or has not yet reached the
 * watcher's generation.
 */
function getRecordsAfter(
  position: WatchPosition | number,
  ringHistory: RingHistory,
): readonly EncodedRecord[] {
  const { history, isFetchingHistory } = ringHistory
  const next = getNextEpoch(position, ringHistory)
  const generation = typeof position === 'number' ? 0 : position.generation
  const [oldest] = history
  if (oldest === undefined || next < oldest.record.epoch) return []
  // The recovery may have started at an older record that is still being fetched.
  if (isFetchingHistory && typeof position === 'object' && oldest.record.generation > generation)
    return []
  return history.filter(({ record }) => record.epoch >= next && record.generation >= generation)
}

type RecordJson = ReturnType<typeof toRecordJson>

function formatRecordEvent(json: RecordJson): string {
  return `id: ${formatEventId(json)}\nevent: record\ndata: ${JSON.stringify(json)}\n\n`
}

/**
 * Lists the change requests that this record decides. The record stores the reasons for rejections
 * in the same order.
 */
function listDecisions(record: RingRecord) {
  return readDecisions(record).map(({ id, outcome, rejection }) => {
    return { id, outcome, why: rejection?.text ?? null, ...toReasonFields(rejection?.reason) }
  })
}

/** Tokens are only counted. `/v1/ring` lists them. */
export function toRecordJson({ record, digest }: EncodedRecord) {
  const { epoch, parent, generation, features, committee, locks } = record
  return {
    epoch,
    digest,
    parent: parent === '' ? null : parent,
    clusterId: getClusterId(record, digest),
    generation,
    features,
    why: describeReasons(record),
    reasons: toReasonsJson(record),
    decided: listDecisions(record),
    committee,
    locks,
    members: record.members.map(({ tokens, weight, ...rest }) => ({
      ...rest,
      weight: weight / 1000,
      tokens: tokens.length,
    })),
    banned: record.banned,
    moves: listMoveParts(record).map((move) => {
      const { id, kind, stage, since, whole } = move
      const batch = whole.batch === undefined ? {} : { batch: whole.id }
      return { id, kind, stage, since, what: formatMoveLabel(record, move), ...batch }
    }),
    keyspaces: record.keyspaces.map(({ name, replication }) => ({
      name,
      replication: describeReplication(replication),
    })),
    config: Object.fromEntries(record.config.map(({ name, value }) => [name, value])),
  }
}
