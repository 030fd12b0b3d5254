/**
 * Locates the rows in a data directory and checks that they are still there. A node that has lost
 * its rows, or was started without `--kv`, must not serve their ranges.
 */
import { createAdvice, type AdvisedStep } from '../../base/text/advice.ts'
import { errorCodes, errorMessage } from '../../base/text/error-details.ts'
import { msg, setting } from '../../base/text/message.ts'
import { existsSync, readdirSync } from 'node:fs'
import { lstat, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { OperatorError } from '../failure.ts'
import { replaceFile } from './atomic-file.ts'

export function getRowsDirectory(directory: string): string {
  return join(directory, 'rows')
}

/**
 * The file that holds the ID shared with a custom engine, and its name until the engine is known to
 * have stored that ID.
 */
export const ENGINE_ID_FILE = 'engine.json'
export const PENDING_ENGINE_ID_FILE = 'engine.begun.json'

/**
 * Whether a custom engine may hold this data directory's ID, so that any other directory would
 * reject that engine.
 */
export function hasEngineIdFile(directory: string): boolean {
  return [PENDING_ENGINE_ID_FILE, ENGINE_ID_FILE].some((name) =>
    existsSync(join(getRowsDirectory(directory), name)),
  )
}

const STALE_MARKER_FILE = 'rows-are-earlier'

/** Versions up to 0.4.0 wrote the time that repair had to reach instead, and no marker of lost rows. */
const LOSS_RECORDED = '0\n'

export interface StaleDiskMarker {
  /** Whether the rows that the disk lacked have been marked as lost. */
  readonly isLossRecorded: boolean
  /** Why the marker cannot be read, if it cannot. */
  readonly readError?: string
}

/**
 * Returns undefined if this disk is not marked as stale. A marker that is garbled or cannot be read is
 * assumed to say the worst, so that the node repairs its rows before it counts in quorums.
 */
export async function readStaleDiskMarker(directory: string): Promise<StaleDiskMarker | undefined> {
  const path = join(directory, STALE_MARKER_FILE)
  // Opening can fail although there is no marker, for example when file descriptors run out.
  if (await isAbsent(path)) return undefined
  try {
    return { isLossRecorded: (await readFile(path, 'utf8')) === LOSS_RECORDED }
  } catch (error) {
    return { isLossRecorded: false, readError: `Cannot read ${path}: ${errorMessage(error)}.` }
  }
}

function isAbsent(path: string): Promise<boolean> {
  return lstat(path).then(
    () => false,
    (error: unknown) => errorCodes(error).includes('ENOENT'),
  )
}

/**
 * Records for good that the data directory was restored from an older state. Its votes stay stale
 * even after its rows are repaired. The caller must first have marked the rows as lost.
 */
export function writeStaleDiskMarker(directory: string): Promise<void> {
  return replaceFile(join(directory, STALE_MARKER_FILE), LOSS_RECORDED)
}

interface RowsExpectation {
  /** Whether this agent runs the key-value store. */
  readonly kv: boolean
  /** Whether the last agent to use this directory stored rows. */
  readonly hadRows: boolean
  /** The steps for giving this node a new disk; bounded: a few steps. */
  readonly rebuildSteps: readonly AdvisedStep[]
}

/**
 * Checks that the presence of rows matches the configuration and the previous run.
 * @throws {OperatorError} data.forgotten, rows.missing
 */
export function checkRowsDirectory(
  directory: string,
  { kv, hadRows, rebuildSteps }: RowsExpectation,
): void {
  const rows = getRowsDirectory(directory)
  if (!kv && !isEmpty(rows)) throw createKvDisabledError(directory)
  if (kv && hadRows && isEmpty(rows)) throw createRowsMissingError(rows, rebuildSteps)
}

/**
 * Matches the files of a store, whether LevelDB or a custom engine. A new disk may contain other
 * entries, such as `lost+found`.
 */
const STORE_FILE_PATTERN = /^(CURRENT|engine.*\.json|.*\.(log|ldb|sst))$/

function isEmpty(directory: string): boolean {
  try {
    return !readdirSync(directory).some((name) => STORE_FILE_PATTERN.test(name))
  } catch {
    // An unreadable directory may hold rows. Opening the store then reports the real problem.
    return !existsSync(directory)
  }
}

function createKvDisabledError(directory: string): OperatorError {
  return new OperatorError(
    'data.forgotten',
    msg`The data directory ${directory} contains rows, but the agent was started without ${setting('kv')}.`,
    msg`Start it with ${setting('kv')}. If the rows are no longer needed, move ${directory}/rows elsewhere.`,
  )
}

/**
 * Qualifies the steps for rebuilding a node from other replicas with the condition under which they
 * are safe.
 */
export function withRowsLostCondition([
  first,
  ...others
]: readonly AdvisedStep[]): readonly AdvisedStep[] {
  const why = 'if its rows cannot be restored and all other nodes are up'
  return first === undefined ? [] : [{ ...first, why }, ...others]
}

/** The node must not start, because quorums would count its empty responses. */
function createRowsMissingError(rows: string, rebuildSteps: readonly AdvisedStep[]): OperatorError {
  return new OperatorError(
    'rows.missing',
    `This node stored rows in ${rows}, but that directory is now missing or empty.`,
    createAdvice(
      'Check that their disk is mounted, or restore the directory.',
      ...withRowsLostCondition(rebuildSteps),
    ).steps,
  )
}
