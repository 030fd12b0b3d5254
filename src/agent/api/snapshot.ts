/**
 * `GET /v1/snapshot`: keyspaces, settings and all rows of the cluster as lines of JSON, for
 * `murmur snapshot`. The last line counts the rows: without it the snapshot is not whole.
 */
import { command, msg, setting } from '../../base/message.js'
import { isWritten } from '../../rows/store/guard.js'
import { readRow } from '../../rows/row.js'
import type { Entry } from '../../rows/storage.js'
import { keptIn } from '../../cluster/changes/copy-fact.js'
import { keyspaceLabelled, nameIn, type RingRecord } from '../../cluster/record/record.js'
import { factorText, type Replication } from '../../ring/replication.js'
import { monotonic, wallTime } from '../system/clock.js'
import { PIECE, spaced, textOf } from './kv.js'
import { refuse, ringless } from './refusal.js'
import type { ApiSources } from './sources.js'
import { HttpAnswer } from './answer.js'

/** Keeps a byte order mark at the beginning of a key: without it this would be the key of another row. */
const KEY = new TextDecoder('utf-8', { ignoreBOM: true })

/** Milliseconds after which something is sent, though only deleted rows were read: only then is a client missed that has gone. */
const QUIET = 10_000

/**
 * @param partial whether rows may be missing because nodes are away, or have damaged them
 * @param tellsShort whether a line may follow the end: released commands take the last line of the answer for the end
 */
export function serveSnapshot(
  sources: ApiSources,
  partial: boolean,
  tellsShort: boolean,
): HttpAnswer {
  const { snapshots } = sources
  const record = sources.record()?.record
  if (record === undefined)
    return ringless(
      'there is nothing to back up',
      msg`Use an agent that is a ring member;
      ${command('status')} lists them.`,
    )
  // An agent that may not join, since it lacks --kv, knows the record all the same.
  if (snapshots === undefined && keepsRows(record, sources)) {
    const message =
      'This agent cannot take a snapshot of the data, because its key-value store is not enabled.'
    return refuse(409, 'kv.off', message, msg`Use an agent started with ${setting('kv')}.`)
  }
  const nobody = { there: [], away: [], short: [] }
  const { there, away, short } = snapshots?.holders(record, partial) ?? nobody
  const lacking = away.map((hostId) => nameIn(record, hostId)).sort()
  if (short.length > 0 && !partial) {
    const message =
      `The snapshot could miss rows of ${short.join(', ')} that exist ` +
      `only on unavailable nodes: ${lacking.join(', ')}.`
    const next = 'Start those nodes, or pass --partial to accept an incomplete snapshot.'
    return refuse(503, 'snapshot.partial', message, next)
  }
  /** The labels of keyspaces with a row that too few nodes can read. */
  const damaged = new Set<string>()
  const rows = snapshots?.rowsOf(there, partial ? (label) => damaged.add(label) : undefined) ?? []
  const head = {
    snapshot: 1,
    cluster: sources.view().cluster,
    at: new Date(wallTime()).toISOString(),
    epoch: record.epoch,
    members: record.members.length,
    away: lacking,
    // Also those that this node counts for only because rows may be missing.
    short: partial ? (snapshots?.holders(record, false).short ?? []) : [],
    keyspaces: record.keyspaces.map(({ name, replication }) => {
      return { name, replication: optionsOf(replication) }
    }),
    config: Object.fromEntries(record.config.map(({ name, value }) => [name, value])),
  }
  const pieces = spaced(piecesOf(head, rows, record, tellsShort ? damaged : []))
  return new HttpAnswer(200, pieces, { 'content-type': 'application/x-ndjson' })
}

function keepsRows({ members }: RingRecord, sources: ApiSources): boolean {
  const kept = keptIn(sources.view())
  return members.some(({ hostId }) => kept.get(hostId) === 'kv')
}

/** The options of a replication, as the change that creates a keyspace takes them. */
function optionsOf(replication: Replication): Readonly<Record<string, string>> {
  if (replication.kind === 'simple') return { replication_factor: factorText(replication.factor) }
  return Object.fromEntries(
    [...replication.factors].map(([dc, factor]) => [dc, factorText(factor)]),
  )
}

async function* piecesOf(
  head: object,
  rows: AsyncIterable<Entry> | readonly Entry[],
  record: RingRecord,
  damaged: Iterable<string>,
): AsyncGenerator<Uint8Array> {
  const utf8 = new TextEncoder()
  // At once, so that no space stands before it.
  yield utf8.encode(`${JSON.stringify(head)}\n`)
  let text = ''
  let count = 0
  let sentAt = monotonic()
  try {
    for await (const entry of rows) {
      const line = lineOf(entry, record)
      if (line !== undefined) {
        count++
        text += line
      }
      if (text.length < PIECE && monotonic() - sentAt < QUIET) continue
      // A line of JSON may begin with spaces.
      yield utf8.encode(text || ' ')
      text = ''
      sentAt = monotonic()
    }
    const short = [...damaged].flatMap((label) => keyspaceLabelled(record, label)?.name ?? [])
    text += `${JSON.stringify({ rows: count })}\n`
    if (short.length > 0) text += `${JSON.stringify({ short })}\n`
  } catch (error) {
    text += `${JSON.stringify({ error: error instanceof Error ? error.message : String(error) })}\n`
  }
  yield utf8.encode(text)
}

/** `[KEYSPACE, KEY, VALUE]`, and `"base64"` behind a value that is no text; nothing of deleted rows. */
function lineOf(entry: Entry, record: RingRecord): string | undefined {
  const row = readRow(entry)
  const keyspace = keyspaceLabelled(record, row?.keyspace ?? '')
  if (row === undefined || keyspace === undefined || !isWritten(row)) return undefined
  const { value, encoding } = textOf(row.value)
  if (value === null) return undefined
  const cells = [keyspace.name, KEY.decode(row.key), value]
  return `${JSON.stringify(encoding === 'utf8' ? cells : [...cells, encoding])}\n`
}
