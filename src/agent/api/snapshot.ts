/**
 * `GET /v1/snapshot`: the cluster's keyspaces, settings and rows as JSON lines, for
 * `murmur snapshot`. A closing line has the row count. A snapshot without it is incomplete.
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

/** Preserves a leading byte order mark. Stripping it would produce the key of a different row. */
const KEY = new TextDecoder('utf-8', { ignoreBOM: true })

/**
 * Send something at least this often, even while reading only tombstones, because only a write
 * detects a disconnected client.
 */
const QUIET = 10_000

/**
 * @param partial whether to accept missing rows, due to unavailable nodes or corruption
 * @param tellsShort whether a line that lists incomplete keyspaces may follow the row count. Older
 *   CLIs expect the count to be the last line.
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
  // An agent that cannot join because it lacks --kv still knows the ring record.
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
  /** Labels of keyspaces in which some row is readable on too few nodes. */
  const damaged = new Set<string>()
  const rows = snapshots?.rowsOf(there, partial ? (label) => damaged.add(label) : undefined) ?? []
  const head = {
    snapshot: 1,
    cluster: sources.view().cluster,
    at: new Date(wallTime()).toISOString(),
    epoch: record.epoch,
    members: record.members.length,
    away: lacking,
    // Evaluated in strict mode, which also reports keyspaces that this node covers only because the
    // snapshot may be partial.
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

/** Converts a replication to the options that a keyspace creation accepts. */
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
  // Send the header immediately, so that no keepalive space precedes it.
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
      // Leading spaces in a JSON line are harmless.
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

/**
 * Formats `[KEYSPACE, KEY, VALUE]`, with a fourth element `"base64"` for a binary value. Returns
 * undefined for deleted rows.
 */
function lineOf(entry: Entry, record: RingRecord): string | undefined {
  const row = readRow(entry)
  const keyspace = keyspaceLabelled(record, row?.keyspace ?? '')
  if (row === undefined || keyspace === undefined || !isWritten(row)) return undefined
  const { value, encoding } = textOf(row.value)
  if (value === null) return undefined
  const cells = [keyspace.name, KEY.decode(row.key), value]
  return `${JSON.stringify(encoding === 'utf8' ? cells : [...cells, encoding])}\n`
}
