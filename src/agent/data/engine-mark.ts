/**
 * Checks that an engine outside the data directory holds the rows of this node. The same id is kept in the
 * directory and in the engine. An engine that came back empty, or that belongs to another node, is refused,
 * because a quorum would count its answers for rows that it does not have.
 */
import { randomUUID } from 'node:crypto'
import { ENGINE_BEGUN, ENGINE_MARK, ifLost } from '../disk/rows-directory.js'
import { advise, type AdvisedStep } from '../../base/advice.js'
import { rename } from 'node:fs/promises'
import { join } from 'node:path'
import * as v from 'valibot'
import { ALL_KEYS, DamagedRow, StorageError, type Storage } from '../../rows/storage.js'
import { readShape, replaceFile } from '../disk/whole-file.js'
import { OperatorError } from '../failure.js'
import { keepOut } from './level-storage.js'
import { valueIn } from './summed-storage.js'
import type { Sentinel } from './watched-engine.js'

/** The key of the id in the engine, which sorts before all rows. */
const KEY = Uint8Array.of(0x21, 0x65)
/** Stands for an id that the engine has damaged; no id looks like this. */
const DAMAGED = 'damaged'

const Shape = v.object({
  id: v.string(),
  /** The engine, as `--storage` named it at the first start. */
  name: v.string(),
})

type Mark = v.InferOutput<typeof Shape>

/** The mark of a directory whose rows are in another engine, or were to be; undefined where there is none. */
export async function engineMark(directory: string): Promise<Mark | undefined> {
  return (await markIn(directory, ENGINE_MARK)) ?? markIn(directory, ENGINE_BEGUN)
}

function markIn(directory: string, name: string): Promise<Mark | undefined> {
  return readShape(join(directory, name), Shape)
}

/**
 * Checks the id in the engine. At the first start it gives one to the directory and to the engine.
 *
 * @param anew what an operator does to get the rows from other replicas
 * @returns the id
 * @throws {OperatorError} rows.missing, rows.other-engine
 */
export async function checkEngine(
  directory: string,
  storage: Storage,
  name: string,
  anew: readonly AdvisedStep[],
): Promise<string> {
  const id = await idIn(storage)
  const mark = await markIn(directory, ENGINE_MARK)
  if (mark !== undefined) {
    if (id === undefined) throw empty(name, anew)
    // The disk of the engine has damaged the id. Other replicas do not have it, so it is written again.
    if (id === DAMAGED) await storage.write([{ key: KEY, value: Buffer.from(mark.id) }])
    else if (id !== mark.id) throw foreign(name)
    return mark.id
  }
  const begun = await markIn(directory, ENGINE_BEGUN)
  if (id !== undefined ? id !== begun?.id : await holdsAny(storage)) throw foreign(name)
  const fresh = begun?.id ?? randomUUID()
  await replaceFile(join(directory, ENGINE_BEGUN), `${JSON.stringify({ id: fresh, name })}\n`)
  // A released build would otherwise begin an empty LevelDB here. Both names are on the disk before the engine has the
  // id: should the mark be gone after a loss of power, the engine would pass for that of another node.
  await keepOut(directory)
  await storage.write([{ key: KEY, value: Buffer.from(fresh) }])
  await rename(join(directory, ENGINE_BEGUN), join(directory, ENGINE_MARK))
  return fresh
}

/** The id as what an agent looks for while it runs: an engine in another process may be started anew at any time. */
export function sentinelOf(id: string, name: string): Sentinel {
  const trouble = (what: string): StorageError =>
    new StorageError(
      'damaged',
      `The storage engine ${name} had the rows of this node, but now ${what}.`,
      'Restore its data. The agent then recovers without a restart.',
    )
  return {
    key: KEY,
    objection: (stored) => {
      if (stored === undefined) return trouble('is empty')
      // An id that the disk has damaged says nothing of the rows.
      const held = valueIn(KEY, stored, false)
      const isOther = held !== undefined && Buffer.from(held).toString() !== id
      return isOther ? trouble('has those of another node') : undefined
    },
  }
}

async function idIn(storage: Storage): Promise<string | undefined> {
  try {
    const held = await storage.get(KEY)
    return held && Buffer.from(held).toString()
  } catch (error) {
    if (error instanceof DamagedRow) return DAMAGED
    throw error
  }
}

async function holdsAny(storage: Storage): Promise<boolean> {
  try {
    for await (const batch of storage.scan(ALL_KEYS)) return batch.length > 0
    return false
  } catch (error) {
    // An entry without a checksum was not written by an agent.
    if (error instanceof DamagedRow) return true
    throw error
  }
}

function empty(name: string, anew: readonly AdvisedStep[]): OperatorError {
  return new OperatorError(
    'rows.missing',
    `The storage engine ${name} had the rows of this node, but now is empty.`,
    advise('Restore its data', ...ifLost(anew)).steps,
  )
}

function foreign(name: string): OperatorError {
  return new OperatorError(
    'rows.other-engine',
    `The storage engine ${name} contains data that does not belong to this node.`,
    'Give each node its own engine, database or table, which must be empty when the node first starts.',
  )
}
