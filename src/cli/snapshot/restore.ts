/**
 * Implements `murmur snapshot restore`: creates missing keyspaces, applies settings that differ,
 * and writes every row as a client would. An interrupted restore can simply be run again.
 */
import { shown } from '../../base/shown.js'
import { command, msg } from '../../base/message.js'
import { settled } from '../changes/ring-wait.js'
import { ask, asked, checked } from '../client/api.js'
import { accepted } from '../../client/change-answers.js'
import { AskedChanges } from '../../client/asked-changes.js'
import type { ChangeBody } from '../../client/wishes.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { failureText, forBatch, Loading, printed, type FailedRow } from '../kv/load.js'
import type { FileRow, RowsFile } from '../kv/rows-file.js'
import { targetOf } from '../local/target.js'
import { CutOff, openSnapshot, refuseDamaged, type SnapshotHead, type SavedRow } from './file.js'
import type { RestoreOptions } from './options.js'

export async function restoreSnapshot(
  file: string,
  options: RestoreOptions,
  context: CommandContext,
): Promise<void> {
  await refuseDamaged(file, context)
  const { head, rows, short: partial } = await openSnapshot(file, context)
  const names = head.keyspaces.map(({ name }) => name)
  const { keyspace } = options
  if (keyspace !== undefined && !names.includes(keyspace))
    throw wrongUse(
      `${file} has no keyspace ${shown(keyspace)}. It contains: ${shown(names.join(', '))}.`,
    )
  const url = targetOf(options.api, context)
  const changes = await changesFor(url, head, keyspace)
  for (const left = [...changes]; left.length > 0;) await carryOutSome(url, left, context)
  let written = 0
  const failed: FailedRow[] = []
  let cut: CutOff | undefined
  const wanted = rowsOf(rows, keyspace, (found) => (cut = found))
  for await (const group of groupsOf(wanted)) {
    const loading = new Loading(group.keyspace, options, context)
    const source = { name: file, size: undefined, notices: [], rows: group.rows }
    const sums = await loading.all(source, 'put')
    written += sums.rows - sums.failed.length
    for (const each of sums.failed) failed.push(each)
  }
  const said = changes.map(({ says }) => says)
  const short = [...partial].filter((name) => (keyspace ?? name) === name)
  const missing =
    short.length === 0
      ? []
      : [`The snapshot is partial: rows of ${shown(short.join(', '))} may be missing.`]
  const text = [...said, `${written} rows written.`, ...missing].join('\n')
  const answer = { changes: said, written, short, failed: printed(failed) }
  context.out.write(`${options.json ? JSON.stringify(answer, null, 2) : text}\n`)
  if (failed.length > 0) throw new CommandFailure(failureText(failed, 'Run the restore again.'))
  if (cut !== undefined) throw cut
}

interface NeededChange {
  /** The message to print once the change is complete. */
  readonly says: string
  readonly change: ChangeBody
}

/**
 * Returns the ring changes that create the snapshot's keyspaces and apply its settings.
 *
 * @param only a single keyspace to restore, without settings
 */
async function changesFor(
  url: string,
  head: SnapshotHead,
  only: string | undefined,
): Promise<NeededChange[]> {
  const { keyspaces } = await ask(url, 'GET /v1/cluster', {})
  const isThere = new Set(keyspaces.map(({ name }) => name))
  const missing = head.keyspaces.filter(({ name }) => !isThere.has(name) && (only ?? name) === name)
  const created = missing.map(({ name, replication }): NeededChange => ({
    says: `Created keyspace ${shown(name)}.`,
    change: { kind: 'create', keyspace: name, replication },
  }))
  if (only !== undefined) return created
  const { settings } = await ask(url, 'GET /v1/config', {})
  const held = new Map(settings.map(({ name, value }) => [name, String(value)]))
  const differing = Object.entries(head.config).filter(([name, value]) => held.get(name) !== value)
  const set = differing.map(([name, value]): NeededChange => ({
    says: shown(`Set ${name} to ${value}.`),
    change: { kind: 'configure', name, value },
  }))
  return [...created, ...set]
}

/**
 * Half of an agent's limit of 64 pending changes and 16 KiB, leaving capacity for other clients.
 */
const AT_ONCE = { changes: 32, bytes: 8192 }

/**
 * Removes a batch of changes from the front of `left`, requests them and waits for them.
 * @throws {CommandFailure} if one is rejected
 */
async function carryOutSome(
  url: string,
  left: NeededChange[],
  context: CommandContext,
): Promise<void> {
  const requested = new AskedChanges(await ask(url, 'GET /v1/moves', {}))
  let bytes = 0
  for (const { change } of left.slice(0, AT_ONCE.changes)) {
    if (bytes > AT_ONCE.bytes) break
    bytes += Buffer.byteLength(JSON.stringify(left.shift()?.change))
    const { body } = await asked(url, 'POST /v1/changes', { body: change }).catch(
      (thrown: unknown) => {
        throw change.kind === 'create' ? notCreated(thrown, change.keyspace) : thrown
      },
    )
    requested.add(change, checked(body, accepted, url, '/v1/changes').ids)
  }
  // Do not wait for unrelated changes, which may be blocked by a dead node or stream for hours.
  // Rows can be written meanwhile.
  await settled(url, requested, context, { until: 'done' })
}

/**
 * Adds advice to a rejected keyspace creation. The snapshot's replication may not suit this
 * cluster, for example if it names a missing datacenter.
 */
function notCreated(thrown: unknown, keyspace: string): unknown {
  if (!(thrown instanceof CommandFailure) || thrown.code !== 'change.refused') return thrown
  const create = command('keyspace create', keyspace, '--replication', 'DC=N')
  const sentence = msg`${thrown.unrendered} To use another replication factor, create the keyspace with ${create}, then run the restore again.`
  return new CommandFailure(sentence, thrown.exitCode, thrown.code)
}

/**
 * @param only the keyspace to keep; undefined for all
 * @param cutOff called if the snapshot is truncated. Throwing instead would drop the rows that are
 *   waiting to be sent.
 */
async function* rowsOf(
  rows: AsyncIterable<SavedRow>,
  only: string | undefined,
  cutOff: (cut: CutOff) => void,
): AsyncGenerator<SavedRow, void> {
  try {
    for await (const row of rows) if (only === undefined || row.keyspace === only) yield row
  } catch (thrown) {
    if (!(thrown instanceof CutOff)) throw thrown
    cutOff(thrown)
  }
}

interface Group {
  readonly keyspace: string
  /** Must be read to the end before the next group. */
  readonly rows: RowsFile['rows']
}

/** Groups the rows by keyspace. The rows of a keyspace are consecutive in a snapshot. */
async function* groupsOf(rows: AsyncGenerator<SavedRow, void>): AsyncGenerator<Group, void> {
  let next = await rows.next()
  while (next.done !== true) {
    const { keyspace } = next.value
    async function* same(): AsyncGenerator<readonly FileRow[], void> {
      while (next.done !== true && next.value.keyspace === keyspace) {
        const { key, value, encoding } = forBatch(next.value)
        yield [{ key, value, ...(encoding && { encoding }), earlier: () => [key, value] }]
        next = await rows.next()
      }
    }
    yield { keyspace, rows: same() }
  }
}
