/**
 * Opens a LevelDB database, and verifies that it has every acknowledged write. LevelDB does not: it
 * skips a log that is missing or that it cannot read, and takes a lost end for an interrupted write.
 *
 * 1. Read the manifest and the logs. Any error stops the open, and changes nothing.
 * 2. Report a loss unless the logs reach the commit counter without a gap.
 * 3. Keep the logs under second names, and let LevelDB open.
 * 4. Check that the database has the changes of the logs. If LevelDB skipped any, apply them again.
 * 5. Delete the kept logs. After a failure or a crash, the next open continues with them.
 */
import { readdir } from 'node:fs/promises'
import { compareBytes } from '../../../base/wire/byte-order.ts'
import type { Change } from '../../../base/storage.ts'
import type { CommitCount, CommitCounter } from './commit-counter.ts'
import { LEGACY_COUNTER_FILE } from './legacy-counter.ts'
import { writeBatch } from './level-binding.ts'
import type { LevelClass, LevelDatabase, LevelTuning } from './level-binding.ts'
import { openPrivately } from './level-descriptors.ts'
import { EMPTY_MANIFEST } from './level-contents.ts'
import type { LevelManifest, LoggedBatch } from './level-contents.ts'
import { CorruptLogError, createCorruptStoreError } from './level-errors.ts'
import { deleteLogs, getLogName, keepLog, listLogs, loadLog, type LoadedLog } from './level-logs.ts'
import { readManifest } from './level-manifest.ts'
import { findZeroedRecord } from './log-check.ts'

const KEYS_PER_READ = 1024

/** Which logs with zeroed records may be opened. Any other is refused as corrupt, and kept. */
export interface ZeroTolerance {
  /** Whether to open a log whose last record ends in zeros. LevelDB drops that record. */
  readonly allowsZeroedTail?: boolean
  /** Whether to open a log with zeros in any record, for a caller that can restore lost writes. */
  readonly allowsZeroedRecords?: boolean
}

interface OpenRequest extends ZeroTolerance {
  readonly Level: LevelClass
  /** The caller holds its lock. */
  readonly directory: string
  readonly tuning: LevelTuning
  readonly counter: CommitCounter
  readonly onLoss: (log: string) => Promise<void>
}

export interface VerifiedOpen {
  readonly level: LevelDatabase
  readonly hadZerosInLog: boolean
}

/** What is in the directory before LevelDB opens it. */
interface StoredFiles {
  readonly names: readonly string[]
  readonly manifest: LevelManifest
  /** The logs that LevelDB will read, oldest first. */
  readonly live: readonly LoadedLog[]
  /** Older logs, which an unverified open has replaced with tables. */
  readonly kept: readonly LoadedLog[]
}

export async function openVerified(request: OpenRequest): Promise<VerifiedOpen> {
  const { Level, directory, tuning, counter, onLoss } = request
  const files = await readStoredFiles(directory)
  const { names, manifest, live, kept } = files
  const refused = live.find((log) => isRefusedForZeros(log, request))
  if (refused !== undefined) throw new CorruptLogError(directory, refused.name)
  const incompleteLog = findIncompleteLog(files, await counter.read())
  if (incompleteLog !== undefined) await onLoss(incompleteLog)

  const logs = [...kept, ...live]
  const logsEnd = Math.max(0, ...logs.map((log) => getLastSequence(log) ?? 0))
  const obsolete = listLogs(names).filter(({ keptAt }) => keptAt !== undefined)
  for (const log of live.filter(({ batches }) => batches.length > 0))
    obsolete.push(await keepLog(directory, log, Math.max(logsEnd, manifest.lastSequence)))

  const level: LevelDatabase = new Level(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
    // If LevelDB failed to look up CURRENT, it would create a new database and delete the tables.
    createIfMissing: !names.includes('CURRENT'),
    ...tuning,
  })
  await openPrivately(level)
  try {
    const { logNumber, lastSequence } = await readManifest(directory)
    const batches = logs.flatMap((log) => log.batches)
    const isComplete = lastSequence >= logsEnd && (await hasChanges(level, batches))
    if (!isComplete) await writeBatch(level, listChanges(batches))
    // If LevelDB failed to list a log, it may have given its new one a lower number.
    const overlooked = live.filter(({ number }) => number > logNumber)
    await deleteLogs(directory, overlooked)
    await deleteLogs(directory, obsolete)
    const changeCount = batches.reduce((sum, batch) => sum + batch.changeCount, 0)
    await counter.reset(lastSequence + (isComplete ? 0 : changeCount))
    return { level, hadZerosInLog: live.some(({ hasZeros }) => hasZeros) }
  } catch (error) {
    await level.close()
    throw error
  }
}

async function readStoredFiles(directory: string): Promise<StoredFiles> {
  const names = await readdir(directory)
  const isNew = !names.includes('CURRENT')
  if (isNew && names.some((name) => /\.(log|ldb|sst)$/.test(name)))
    throw createCorruptStoreError(directory, 'CURRENT is missing')
  const manifest = isNew ? EMPTY_MANIFEST : await readManifest(directory)
  const live: LoadedLog[] = []
  const kept: LoadedLog[] = []
  for (const file of listLogs(names)) {
    const isLive = file.number >= manifest.logNumber
    if (file.keptAt === undefined) {
      if (isLive) live.push(await loadLog(directory, file))
      // A kept log is outdated if the tables have later writes, as after a downgrade.
    } else if (!isLive && file.keptAt >= manifest.lastSequence)
      kept.push(await loadLog(directory, file))
  }
  return { names, manifest, live, kept }
}

function isRefusedForZeros({ hasZeros, bytes }: LoadedLog, tolerance: ZeroTolerance): boolean {
  if (!hasZeros || tolerance.allowsZeroedRecords === true) return false
  const position = findZeroedRecord(bytes)
  return position === 'middle' || (position === 'tail' && tolerance.allowsZeroedTail !== true)
}

/** Returns the name of a log that has lost acknowledged writes, if there is one. */
function findIncompleteLog(
  { names, manifest, live, kept }: StoredFiles,
  committed: CommitCount | undefined,
): string | undefined {
  let name = getLogName(manifest.logNumber)
  if (manifest.logNumber > 0 && live[0]?.number !== manifest.logNumber) return name
  // Without a counter, nothing shows that a zeroed record was never acknowledged.
  const hasCounter = committed !== undefined || names.includes(LEGACY_COUNTER_FILE)
  const keptEnd = Math.max(0, ...kept.map(({ keptAt = 0 }) => keptAt))
  let end = manifest.flushSequence
  for (const log of live) {
    const first = log.batches[0]?.sequence
    if (log !== live[0] && first !== undefined && first > Math.max(end, keptEnd) + 1) return name
    name = log.name
    const wasEmptied = first === undefined && log.number === committed?.lastLog
    if (log.hasHole || wasEmptied || (log.hasZeroedRecord && !hasCounter)) return name
    end = getLastSequence(log) ?? end
  }
  return Math.max(end, keptEnd) < (committed?.sequence ?? 0) ? name : undefined
}

function getLastSequence({ batches }: LoadedLog): number | undefined {
  const last = batches.at(-1)
  return last && last.sequence + last.changeCount - 1
}

function* listChanges(batches: readonly LoggedBatch[]): Iterable<Change> {
  for (const batch of batches) yield* batch.decodeChanges()
}

/** Yields the last change of each key, in groups that are read together. */
function* groupFinalChanges(batches: readonly LoggedBatch[]): Iterable<Change[]> {
  const seenKeys = new Set<string>() // bounded by the logs
  let group: Change[] = []
  for (const batch of batches.toReversed())
    for (const change of batch.decodeChanges().toReversed()) {
      const key = Buffer.from(change.key).toString('latin1')
      if (seenKeys.has(key)) continue
      seenKeys.add(key)
      if (group.push(change) < KEYS_PER_READ) continue
      yield group
      group = []
    }
  yield group
}

/** Whether each key has the value of its last change. False if the database cannot be read. */
async function hasChanges(level: LevelDatabase, batches: readonly LoggedBatch[]): Promise<boolean> {
  for (const changes of groupFinalChanges(batches)) {
    const keys = changes.map(({ key }) => key)
    const stored = await level.getMany(keys, { fillCache: false }).catch(() => undefined)
    if (!changes.every(({ value }, i) => stored !== undefined && isSameValue(value, stored[i])))
      return false
  }
  return true
}

function isSameValue(expected: Uint8Array | null, stored: Uint8Array | undefined): boolean {
  if (expected === null) return stored === undefined
  return stored !== undefined && compareBytes(expected, stored) === 0
}
