/**
 * `GET /v1/watch?from=EPOCH`: the records of the ring as server-sent events, in order, each once,
 * none skipped. The id of an event is its epoch, so whoever comes back goes on where it was. What
 * this agent does not hold is waited for as long as it may learn it from others; then it is an
 * error that names the oldest epoch it has, or, once the stream has begun, its end with an event
 * `trimmed`.
 *
 * A recovery gives epochs again that the lost majority had used. Whoever has seen those is told the
 * records from there on once more, with the next `generation`.
 */
import type { ServerResponse } from 'node:http'
import { describe } from '../../cluster/plan/stages.js'
import type { EncodedRecord } from '../../cluster/record/record-bytes.js'
import { clusterIdOf, type RingRecord } from '../../cluster/record/record.js'
import type { RingView } from '../../cluster/reports/ring-view.js'
import { describeReplication } from '../../ring/replication.js'
import type { Journal } from '../events/journal.js'
import { Listeners } from './listeners.js'
import {
  describeReasons,
  readReasons,
  reasonFields,
  reasonsJson,
} from '../../cluster/record/record-reasons.js'

/** The last record that a watcher has. In its stead a number is the first epoch that it wants. */
interface WatchPlace {
  readonly epoch: number
  /** How many recoveries there had been. */
  readonly generation: number
}

/**
 * The id of an event: the epoch, with a zero before it for each recovery. So an id still is the number of its epoch, for
 * every program that reads it as one, and for agents of earlier releases.
 */
function idOf({ epoch, generation }: WatchPlace): string {
  return '0'.repeat(generation) + String(epoch)
}

/** undefined: it is no id of a record. */
export function placeOf(id: string): WatchPlace | undefined {
  const epoch = Number(id)
  const [zeros = ''] = /^0*(?=\d)/.exec(id) ?? []
  const isEpoch = Number.isSafeInteger(epoch) && epoch >= -1
  return isEpoch ? { epoch, generation: zeros.length } : undefined
}

/** What a node holds of the chain. */
type Held = Pick<RingView, 'history' | 'recalls'>

export class RecordStream extends Listeners {
  private readonly journal: Journal
  private readonly ring: () => Held

  /** @param most programs that follow them at a time */
  constructor(journal: Journal, ring: () => Held, most?: number) {
    super(undefined, most)
    this.journal = journal
    this.ring = ring
  }

  /**
   * Begins to answer, where there is a ring.
   *
   * @param after undefined: the record that is acted on
   * @returns the oldest epoch that is kept here, where the stream cannot begin with an earlier one; else undefined
   */
  serve(response: ServerResponse, after: WatchPlace | number | undefined): number | undefined {
    const held = this.ring()
    const oldest = held.history[0]?.record.epoch ?? 0
    let last = after ?? held.history.at(-1)?.record.epoch ?? 0
    const next = nextAfter(last, held)
    if (next < oldest && !held.recalls) return oldest
    const before = held.history.findLast(({ record }) => record.epoch < next)
    const { generation } = typeof last === 'object' ? last : (before?.record ?? { generation: 0 })
    const begin = `id: ${idOf({ epoch: next - 1, generation })}\n: records of the ring\n\n`
    const unsubscribe = this.journal.subscribe(({ event }) => {
      if (event === 'ring.changed' || event === 'ring.recalled') last = this.goOn(response, last)
    })
    const told = recordsAfter(last, held)
    this.begin(response, begin + told.map(recordText).join(''), unsubscribe)
    last = told.at(-1)?.record ?? last
    return undefined
  }

  /** @returns the last record that the watcher has */
  private goOn(response: ServerResponse, last: WatchPlace | number): WatchPlace | number {
    const held = this.ring()
    const [next, oldest] = [nextAfter(last, held), held.history[0]?.record.epoch ?? 0]
    if (next < oldest && !held.recalls)
      response.end(`event: trimmed\ndata: ${JSON.stringify({ next, oldest })}\n\n`)
    const told = recordsAfter(last, held)
    for (const sealed of told) this.write(response, recordText(sealed))
    return told.at(-1)?.record ?? last
  }
}

/** The epoch that follows: for whoever has a record from before a recovery that may be an earlier one. */
function nextAfter(last: WatchPlace | number, { history }: Held): number {
  // The first record has the epoch 1.
  if (typeof last === 'number') return Math.max(1, last)
  const recovered = history.find(({ record }) => record.generation > last.generation)
  return Math.min(last.epoch + 1, recovered?.record.epoch ?? Infinity)
}

/** What an agent tells that holds these records. None if it lacks some, or knows nothing of a recovery yet. */
function recordsAfter(last: WatchPlace | number, held: Held): readonly EncodedRecord[] {
  const { history, recalls } = held
  const next = nextAfter(last, held)
  const generation = typeof last === 'number' ? 0 : last.generation
  const [oldest] = history
  if (oldest === undefined || next < oldest.record.epoch) return []
  // The recovery may have begun with one of the records that are still to come.
  if (recalls && typeof last === 'object' && oldest.record.generation > generation) return []
  return history.filter(({ record }) => record.epoch >= next && record.generation >= generation)
}

function recordText(sealed: EncodedRecord): string {
  return `id: ${idOf(sealed.record)}\nevent: record\ndata: ${JSON.stringify(recordOf(sealed))}\n\n`
}

/** The intents that a record decides. It gives the reasons of those that it refuses in the same order. */
function decidedIn(record: RingRecord) {
  const unused = readReasons(record).filter(({ outcome }) => outcome !== 'done')
  return record.settled
    .filter(({ epoch }) => epoch === record.epoch)
    .map(({ id, outcome }) => {
      const read = outcome === 'done' ? undefined : unused.shift()
      return { id, outcome, why: read?.text ?? null, ...reasonFields(read?.reason) }
    })
}

/** A record as JSON; tokens are counted, /v1/ring has them. */
function recordOf({ record, digest }: EncodedRecord) {
  const { epoch, parent, generation, features, committee, locks } = record
  return {
    epoch,
    digest,
    parent: parent === '' ? null : parent,
    clusterId: clusterIdOf(record, digest),
    generation,
    features,
    why: describeReasons(record),
    reasons: reasonsJson(record),
    decided: decidedIn(record),
    committee,
    locks,
    members: record.members.map(({ tokens, weight, ...rest }) => ({
      ...rest,
      weight: weight / 1000,
      tokens: tokens.length,
    })),
    banned: record.banned,
    moves: record.moves.map((move) => {
      const { id, kind, stage, since } = move
      return { id, kind, stage, since, what: describe(record, move) }
    }),
    keyspaces: record.keyspaces.map(({ name, replication }) => ({
      name,
      replication: describeReplication(replication),
    })),
    config: Object.fromEntries(record.config.map(({ name, value }) => [name, value])),
  }
}
