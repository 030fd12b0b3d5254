/**
 * Locates the rows in a data directory and checks that they are still there. A node that has lost
 * its rows, or was started without `--kv`, must not serve their ranges.
 */
import { advise, type AdvisedStep } from '../../base/advice.js'
import { msg, setting } from '../../base/message.js'
import { existsSync, readdirSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { OperatorError } from '../failure.js'
import { replaceFile } from './whole-file.js'

export function rowsIn(directory: string): string {
  return join(directory, 'rows')
}

/**
 * The file that holds the ID shared with a custom engine, and its name until the engine is known to
 * have stored that ID.
 */
export const ENGINE_MARK = 'engine.json'
export const ENGINE_BEGUN = 'engine.begun.json'

/**
 * Whether a custom engine may hold this data directory's ID, so that any other directory would
 * reject that engine.
 */
export function isMarked(directory: string): boolean {
  return [ENGINE_BEGUN, ENGINE_MARK].some((name) => existsSync(join(rowsIn(directory), name)))
}

const EARLIER = 'rows-are-earlier'

/** Returns the value saved by `noteEarlier`, or undefined if this disk is not marked as stale. */
export async function earlierIn(directory: string): Promise<number | undefined> {
  const text = await readFile(join(directory, EARLIER), 'utf8').catch(() => '')
  return /^\d+\n$/.test(text) ? Number(text) : undefined
}

/**
 * Records in the data directory that its rows are stale (restored from an older state), so that a
 * restart does not forget it.
 */
export function noteEarlier(directory: string, earlier: number): Promise<void> {
  return replaceFile(join(directory, EARLIER), `${earlier}\n`)
}

interface Expected {
  /** Whether this agent runs the key-value store. */
  readonly kv: boolean
  /** Whether the last agent to use this directory stored rows. */
  readonly keptRows: boolean
  /** The steps for giving this node a new disk; bounded: a few steps. */
  readonly anew: readonly AdvisedStep[]
}

/**
 * Checks that the presence of rows matches the configuration and the previous run.
 * @throws {OperatorError} data.forgotten, rows.missing
 */
export function checkRows(directory: string, { kv, keptRows, anew }: Expected): void {
  const rows = rowsIn(directory)
  if (!kv && !isEmpty(rows)) throw forgotten(directory)
  if (kv && keptRows && isEmpty(rows)) throw missing(rows, anew)
}

/**
 * Matches the files of a store, whether LevelDB or a custom engine. A new disk may contain other
 * entries, such as `lost+found`.
 */
const OF_STORE = /^(CURRENT|engine.*\.json|.*\.(log|ldb|sst))$/

function isEmpty(directory: string): boolean {
  try {
    return !readdirSync(directory).some((name) => OF_STORE.test(name))
  } catch {
    // An unreadable directory may hold rows. Opening the store then reports the real problem.
    return !existsSync(directory)
  }
}

function forgotten(directory: string): OperatorError {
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
export function ifLost([first, ...others]: readonly AdvisedStep[]): readonly AdvisedStep[] {
  const why = 'if its rows cannot be restored and all other nodes are up'
  return first === undefined ? [] : [{ ...first, why }, ...others]
}

/** The node must not start, because quorums would count its empty responses. */
function missing(rows: string, anew: readonly AdvisedStep[]): OperatorError {
  return new OperatorError(
    'rows.missing',
    `This node stored rows in ${rows}, but that directory is now missing or empty.`,
    advise('Check that their disk is mounted, or restore the directory.', ...ifLost(anew)).steps,
  )
}
