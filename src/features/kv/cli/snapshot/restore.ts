/**
 * Implements `murmur snapshot restore`: creates missing keyspaces, applies settings that differ,
 * and writes every row as a client would. An interrupted restore can simply be run again.
 */
import { escapeText } from '../../../../base/escape-text.js'
import { waitForRing } from '../../../../cli/changes/ring-wait.js'
import { callAgent, callAgentWithBody, validateResponse } from '../../../../cli/client/api.js'
import { acceptedSchema } from '../../../../client/change-schemas.js'
import { ChangeTracker } from '../../../../client/change-tracker.js'
import type { CommandContext } from '../../../../cli/command-context.js'
import { CommandFailure, usageError } from '../../../../cli/failure.js'
import { encodeForBatch } from '../rows/batches.js'
import { BulkLoader } from '../rows/bulk-loader.js'
import { failuresToJson, formatFailures, type FailedRow } from '../rows/failed-rows.js'
import type { FileRow, RowsFile } from '../rows/rows-file.js'
import { resolveTargetUrl } from '../../../../cli/client/target.js'
import {
  TruncatedSnapshot,
  openSnapshot,
  verifyChecksum,
  type SnapshotHeader,
  type SavedRow,
} from './file.js'
import type { RestoreOptions } from './options.js'
import { checkPreconditions, type RestoreChange } from './preconditions.js'

export async function restoreSnapshot(
  file: string,
  options: RestoreOptions,
  context: CommandContext,
): Promise<void> {
  await verifyChecksum(file, context)
  const { header, rows, incompleteKeyspaces: partial } = await openSnapshot(file, context)
  const names = header.keyspaces.map(({ name }) => name)
  const { keyspace } = options
  if (keyspace !== undefined && !names.includes(keyspace))
    throw usageError(
      `${file} has no keyspace ${escapeText(keyspace)}. It contains: ${escapeText(names.join(', '))}.`,
    )
  const url = resolveTargetUrl(options.api, context)
  const changes = await planRingChanges(url, header, keyspace)
  let truncation: TruncatedSnapshot | undefined
  const wanted = filterRows(rows, keyspace, (found) => (truncation = found))
  const first = await wanted.next()
  await checkPreconditions(url, {
    changes: changes.map(({ change }) => change),
    keyspaces: first.done === true ? [] : names.filter((name) => (keyspace ?? name) === name),
    level: options.consistency,
  })
  for (const remaining = [...changes]; remaining.length > 0;)
    await applyNextChanges(url, remaining, context)
  let written = 0
  const failed: FailedRow[] = []
  for (const group of groupByKeyspace(first, wanted)) {
    const loader = new BulkLoader(group.keyspace, options, context)
    const source = { name: file, size: undefined, rows: group.rows }
    const summary = await loader.processFile(source, 'put')
    written += summary.rows - summary.failed.length
    for (const each of summary.failed) failed.push(each)
  }
  const messages = changes.map(({ doneMessage }) => doneMessage)
  const short = [...partial].filter((name) => (keyspace ?? name) === name)
  const missing =
    short.length === 0
      ? []
      : [`The snapshot is partial: rows of ${escapeText(short.join(', '))} may be missing.`]
  const text = [...messages, `${written} rows written.`, ...missing].join('\n')
  const result = { changes: messages, written, short, failed: failuresToJson(failed) }
  context.out.write(`${options.json ? JSON.stringify(result, null, 2) : text}\n`)
  if (failed.length > 0) throw new CommandFailure(formatFailures(failed, 'Run the restore again.'))
  if (truncation !== undefined) throw truncation
}

interface NeededChange {
  /** The message to print once the change is complete. */
  readonly doneMessage: string
  readonly change: RestoreChange
}

/**
 * Returns the ring changes that create the snapshot's keyspaces and apply its settings.
 *
 * @param onlyKeyspace a single keyspace to restore, without settings
 */
async function planRingChanges(
  url: string,
  header: SnapshotHeader,
  onlyKeyspace: string | undefined,
): Promise<NeededChange[]> {
  const { keyspaces } = await callAgent(url, 'GET /v1/cluster', {})
  const existing = new Set(keyspaces.map(({ name }) => name))
  const missing = header.keyspaces.filter(
    ({ name }) => !existing.has(name) && (onlyKeyspace ?? name) === name,
  )
  const created = missing.map(({ name, replication }): NeededChange => ({
    doneMessage: `Created keyspace ${escapeText(name)}.`,
    change: { kind: 'create', keyspace: name, replication },
  }))
  if (onlyKeyspace !== undefined) return created
  const { settings } = await callAgent(url, 'GET /v1/config', {})
  const current = new Map(settings.map(({ name, value }) => [name, String(value)]))
  const differing = Object.entries(header.config).filter(
    ([name, value]) => current.get(name) !== value,
  )
  const settingChanges = differing.map(([name, value]): NeededChange => ({
    doneMessage: escapeText(`Set ${name} to ${value}.`),
    change: { kind: 'configure', name, value },
  }))
  return [...created, ...settingChanges]
}

/**
 * Half of an agent's limit of 64 pending changes and 16 KiB, leaving capacity for other clients.
 */
const CHANGE_BATCH_LIMITS = { changes: 32, bytes: 8192 }

/**
 * Removes a batch of changes from the front of `remaining`, requests them and waits for them.
 * @throws {CommandFailure} if one is rejected
 */
async function applyNextChanges(
  url: string,
  remaining: NeededChange[],
  context: CommandContext,
): Promise<void> {
  const requested = new ChangeTracker(await callAgent(url, 'GET /v1/moves', {}))
  let bytes = 0
  for (const { change } of remaining.slice(0, CHANGE_BATCH_LIMITS.changes)) {
    if (bytes > CHANGE_BATCH_LIMITS.bytes) break
    bytes += Buffer.byteLength(JSON.stringify(remaining.shift()?.change))
    const { body } = await callAgentWithBody(url, 'POST /v1/changes', { body: change })
    requested.add(change, validateResponse(body, acceptedSchema, url, '/v1/changes').ids)
  }
  // Do not wait for unrelated changes, which may be blocked by a dead node or stream for hours.
  // Rows can be written meanwhile.
  await waitForRing(url, requested, context, { until: 'done' })
}

/**
 * @param onlyKeyspace the keyspace to keep; undefined for all
 * @param onTruncated called if the snapshot is truncated. Throwing instead would drop the rows that
 *   are waiting to be sent.
 */
async function* filterRows(
  rows: AsyncIterable<SavedRow>,
  onlyKeyspace: string | undefined,
  onTruncated: (truncation: TruncatedSnapshot) => void,
): AsyncGenerator<SavedRow, void> {
  try {
    for await (const row of rows)
      if (onlyKeyspace === undefined || row.keyspace === onlyKeyspace) yield row
  } catch (error) {
    if (!(error instanceof TruncatedSnapshot)) throw error
    onTruncated(error)
  }
}

interface KeyspaceRows {
  readonly keyspace: string
  /** Must be read to the end before the next group. */
  readonly rows: RowsFile['rows']
}

/** Groups the rows by keyspace. The rows of a keyspace are consecutive in a snapshot. */
function* groupByKeyspace(
  first: IteratorResult<SavedRow, void>,
  rows: AsyncGenerator<SavedRow, void>,
): Generator<KeyspaceRows, void> {
  let next = first
  while (next.done !== true) {
    const { keyspace } = next.value
    async function* rowsOfKeyspace(): AsyncGenerator<readonly FileRow[], void> {
      while (next.done !== true && next.value.keyspace === keyspace) {
        const { key, value, encoding } = encodeForBatch(next.value)
        yield [{ key, value, ...(encoding && { encoding }), parseAsLegacy: () => [key, value] }]
        next = await rows.next()
      }
    }
    yield { keyspace, rows: rowsOfKeyspace() }
  }
}
