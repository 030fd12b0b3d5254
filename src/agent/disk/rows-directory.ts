/**
 * Where rows lie beside an agent's state, and whether they are still there: one that has lost them,
 * or does not know of them, must not answer for their ranges.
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

/** The file with the id that an engine has too, and its name until the engine is known to have it. */
export const ENGINE_MARK = 'engine.json'
export const ENGINE_BEGUN = 'engine.begun.json'

/** Whether an engine may have the id of this data directory, and would be refused with any other. */
export function isMarked(directory: string): boolean {
  return [ENGINE_BEGUN, ENGINE_MARK].some((name) => existsSync(join(rowsIn(directory), name)))
}

const EARLIER = 'rows-are-earlier'

/** What `noteEarlier` noted; undefined: nothing, or another disk. */
export async function earlierIn(directory: string): Promise<number | undefined> {
  const text = await readFile(join(directory, EARLIER), 'utf8').catch(() => '')
  return /^\d+\n$/.test(text) ? Number(text) : undefined
}

/** Notes in the data directory that its rows are an earlier copy of themselves, so that a restart does not forget it. */
export function noteEarlier(directory: string, earlier: number): Promise<void> {
  return replaceFile(join(directory, EARLIER), `${earlier}\n`)
}

interface Expected {
  /** This agent is to keep rows. */
  readonly kv: boolean
  /** The agent that had this directory last kept some. */
  readonly keptRows: boolean
  /** How it gets a new disk; bounded: a few steps. */
  readonly anew: readonly AdvisedStep[]
}

/** @throws {OperatorError} data.forgotten, rows.missing */
export function checkRows(directory: string, { kv, keptRows, anew }: Expected): void {
  const rows = rowsIn(directory)
  if (!kv && !isEmpty(rows)) throw forgotten(directory)
  if (kv && keptRows && isEmpty(rows)) throw missing(rows, anew)
}

/** Names that a store has in its folder, be it LevelDB or another engine. A new disk has others, such as `lost+found`. */
const OF_STORE = /^(CURRENT|engine.*\.json|.*\.(log|ldb|sst))$/

function isEmpty(directory: string): boolean {
  try {
    return !readdirSync(directory).some((name) => OF_STORE.test(name))
  } catch {
    // A folder that cannot be read may hold rows: opening the store says what is wrong with it.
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

/** The other replicas have the rows of a disk that is of no more use. */
export function ifLost([first, ...others]: readonly AdvisedStep[]): readonly AdvisedStep[] {
  const why = 'if its rows cannot be restored and all other nodes are up'
  return first === undefined ? [] : [{ ...first, why }, ...others]
}

/** A quorum would count its empty answers. */
function missing(rows: string, anew: readonly AdvisedStep[]): OperatorError {
  return new OperatorError(
    'rows.missing',
    `This node stored rows in ${rows}, but that directory is now missing or empty.`,
    advise('Check that their disk is mounted, or restore the directory.', ...ifLost(anew)).steps,
  )
}
