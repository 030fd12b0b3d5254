/**
 * `GET /v1/snapshot`: the cluster's keyspaces, settings and rows as JSON lines, for
 * `murmur snapshot`. A closing line has the row count. A snapshot without it is incomplete.
 */
import { command, msg, setting } from '../../../base/text/message.ts'
import { isWritten } from '../core/store/row-fence.ts'
import { decodeRowEntry } from '../core/row.ts'
import type { GapListener, SnapshotPlan } from '../core/streaming/snapshots.ts'
import type { Entry } from '../../../base/storage.ts'
import { getStoreKinds } from '../../../cluster/changes/wire/streaming-metadata.ts'
import {
  findKeyspaceByLabel,
  getKeyspaceLabel,
  getNodeName,
  type RingRecord,
} from '../../../cluster/record/record.ts'
import { formatFactor, type Replication } from '../../../ring/replication.ts'
import { monotonic, wallTime } from '../../../agent/system/clock.ts'
import { RESPONSE_CHUNK_CHARS, withKeepaliveSpaces } from './batch-reads.ts'
import { encodeValueForJson } from './row-json.ts'
import { errorResponse, noRingResponse } from '../../../agent/api/error-response.ts'
import type { KvSources } from './kv-sources.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'

/** Preserves a leading byte order mark. Stripping it would produce the key of a different row. */
const KEY_DECODER = new TextDecoder('utf-8', { ignoreBOM: true })

/**
 * Send something at least this often, even while reading only tombstones, because only a write
 * detects a disconnected client.
 */
const MAX_SILENCE_MS = 10_000

interface SnapshotRequest {
  /** Whether to accept missing rows, due to unavailable nodes, corruption or a yield. */
  readonly partial?: boolean
  /**
   * Whether a line that lists incomplete keyspaces may follow the row count. Older CLIs expect the
   * count to be the last line.
   */
  readonly listsIncomplete?: boolean
  /** Whether a last line may list the nodes that have yielded. */
  readonly listsYielded?: boolean
}

export async function serveSnapshot(
  sources: KvSources,
  { partial = false, listsIncomplete = false, listsYielded = false }: SnapshotRequest,
): Promise<HttpResponse> {
  const { snapshots } = sources
  const namedRecord = sources.record()?.record
  if (namedRecord === undefined)
    return noRingResponse(
      'there is nothing to back up',
      msg`Use an agent that is a ring member;
      ${command('status')} lists them.`,
    )
  // An agent that cannot join because it lacks --kv still knows the ring record.
  if (snapshots === undefined && usesKvStore(namedRecord, sources)) return rejectSnapshotWithoutKv()
  // Before the scans are opened, because they copy overwritten rows until they are read.
  const fencingToken = await sources.fetchHighestToken()
  const withoutRows = { record: namedRecord, readable: [], unreadable: [], incompleteKeyspaces: [] }
  const plan: SnapshotPlan = (await snapshots?.open(partial)) ?? withoutRows
  const { record, incompleteKeyspaces } = plan
  const unavailableNames = plan.unreadable.map((hostId) => getNodeName(namedRecord, hostId)).sort()
  if (incompleteKeyspaces.length > 0 && !partial)
    return rejectIncompleteSnapshot(incompleteKeyspaces, unavailableNames)
  /** Labels of the keyspaces that turn out to be incomplete while the rows are read. */
  const incompleteLabels = new Set<string>()
  const yieldedNodes = new Set<string>()
  const gaps: GapListener = {
    onUnreadableRow: (label) => incompleteLabels.add(label),
    onYield(hostId) {
      yieldedNodes.add(getNodeName(namedRecord, hostId))
      for (const keyspace of record.keyspaces) incompleteLabels.add(getKeyspaceLabel(keyspace))
    },
  }
  const rows = snapshots?.mergeRows(plan, partial ? gaps : undefined) ?? []
  const chunks = withKeepaliveSpaces(
    streamSnapshot(createHeader(sources, plan, unavailableNames, fencingToken), rows, record, {
      incompleteLabels: listsIncomplete ? incompleteLabels : [],
      yieldedNodes: listsYielded ? yieldedNodes : [],
    }),
  )
  return new HttpResponse(200, chunks, { 'content-type': 'application/x-ndjson' })
}

function rejectSnapshotWithoutKv(): HttpResponse {
  const message =
    'This agent cannot take a snapshot of the data, because its key-value store is not enabled.'
  return errorResponse(409, 'kv.off', message, msg`Use an agent started with ${setting('kv')}.`)
}

function rejectIncompleteSnapshot(
  keyspaces: readonly string[],
  unavailableNames: readonly string[],
): HttpResponse {
  const cause =
    unavailableNames.length > 0
      ? `these nodes are unavailable, or too slow for its start: ${unavailableNames.join(', ')}`
      : 'the ring changed during each attempt to start it'
  const message = `The snapshot could miss rows of ${keyspaces.join(', ')} because ${cause}.`
  const next =
    'Try again when all nodes serve rows, or pass --partial to accept an incomplete snapshot.'
  return errorResponse(503, 'snapshot.partial', message, next)
}

/** Returns the first line of a snapshot. */
function createHeader(
  sources: KvSources,
  { record, incompleteKeyspaces, scanIds }: SnapshotPlan,
  unavailableNames: readonly string[],
  fencingToken: number,
): object {
  return {
    snapshot: 1,
    cluster: sources.view().cluster,
    clusterId: sources.ring().clusterId,
    at: new Date(wallTime()).toISOString(),
    epoch: record.epoch,
    fencingToken,
    members: record.members.length,
    away: unavailableNames,
    short: incompleteKeyspaces,
    pointInTime: scanIds !== undefined && incompleteKeyspaces.length === 0,
    keyspaces: record.keyspaces.map(({ name, replication }) => {
      return { name, replication: toReplicationOptions(replication) }
    }),
    config: Object.fromEntries(record.config.map(({ name, value }) => [name, value])),
  }
}

function usesKvStore({ members }: RingRecord, sources: KvSources): boolean {
  const storageModes = getStoreKinds(sources.view())
  return members.some(({ hostId }) => storageModes.get(hostId) === 'kv')
}

/** Converts a replication to the options that a keyspace creation accepts. */
function toReplicationOptions(replication: Replication): Readonly<Record<string, string>> {
  if (replication.kind === 'simple') return { replication_factor: formatFactor(replication.factor) }
  return Object.fromEntries(
    [...replication.factors].map(([dc, factor]) => [dc, formatFactor(factor)]),
  )
}

/** What the lines after the row count report. Both grow while the rows are read. */
interface ClosingNotes {
  readonly incompleteLabels: Iterable<string>
  readonly yieldedNodes: Iterable<string>
}

async function* streamSnapshot(
  header: object,
  rows: AsyncIterable<Entry> | readonly Entry[],
  record: RingRecord,
  { incompleteLabels, yieldedNodes }: ClosingNotes,
): AsyncGenerator<Uint8Array> {
  const utf8 = new TextEncoder()
  // Send the header immediately, so that no keepalive space precedes it.
  yield utf8.encode(`${JSON.stringify(header)}\n`)
  let text = ''
  let count = 0
  let sentAt = monotonic()
  try {
    for await (const entry of rows) {
      const line = formatRowLine(entry, record)
      if (line !== undefined) {
        count++
        text += line
      }
      if (text.length < RESPONSE_CHUNK_CHARS && monotonic() - sentAt < MAX_SILENCE_MS) continue
      // Leading spaces in a JSON line are harmless.
      yield utf8.encode(text || ' ')
      text = ''
      sentAt = monotonic()
    }
    const incomplete = [...incompleteLabels].flatMap(
      (label) => findKeyspaceByLabel(record, label)?.name ?? [],
    )
    text += `${JSON.stringify({ rows: count })}\n`
    if (incomplete.length > 0) text += `${JSON.stringify({ short: incomplete })}\n`
    const yielded = [...yieldedNodes].sort()
    if (yielded.length > 0) text += `${JSON.stringify({ yielded })}\n`
  } catch (error) {
    text += `${JSON.stringify({ error: error instanceof Error ? error.message : String(error) })}\n`
  }
  yield utf8.encode(text)
}

/**
 * Formats `[KEYSPACE, KEY, VALUE]`, with a fourth element `"base64"` for a binary value. Returns
 * undefined for deleted rows.
 */
function formatRowLine(entry: Entry, record: RingRecord): string | undefined {
  const row = decodeRowEntry(entry)
  const keyspace = findKeyspaceByLabel(record, row?.keyspace ?? '')
  if (row === undefined || keyspace === undefined || !isWritten(row)) return undefined
  const { value, encoding } = encodeValueForJson(row.value)
  if (value === null) return undefined
  const cells = [keyspace.name, KEY_DECODER.decode(row.key), value]
  return `${JSON.stringify(encoding === 'utf8' ? cells : [...cells, encoding])}\n`
}
