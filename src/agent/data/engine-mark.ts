/**
 * Verifies that an engine outside the data directory holds this node's rows. The same ID is stored
 * in the directory and in the engine. An engine that is now empty, or that belongs to another node,
 * is rejected: quorums would otherwise count its responses for rows that it does not have.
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

/** The key under which the engine stores the ID. It sorts before all rows. */
const KEY = Uint8Array.of(0x21, 0x65)
/** Placeholder for a stored ID that fails its checksum. It cannot collide with a real ID. */
const DAMAGED = 'damaged'

const Shape = v.object({
  id: v.string(),
  /** The value of `--storage` at the first start. */
  name: v.string(),
})

type Mark = v.InferOutput<typeof Shape>

/**
 * Reads the engine ID file, or the pending one left by an interrupted first start. Returns
 * undefined if neither exists.
 */
export async function engineMark(directory: string): Promise<Mark | undefined> {
  return (await markIn(directory, ENGINE_MARK)) ?? markIn(directory, ENGINE_BEGUN)
}

function markIn(directory: string, name: string): Promise<Mark | undefined> {
  return readShape(join(directory, name), Shape)
}

/**
 * Verifies the ID stored in the engine. On the first start, generates an ID and writes it to both
 * the directory and the engine.
 *
 * @param anew the steps by which an operator rebuilds the rows from other replicas
 * @returns the ID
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
    // The stored ID is corrupt. Repair cannot restore it, since no other replica has it, so rewrite
    // it here.
    if (id === DAMAGED) await storage.write([{ key: KEY, value: Buffer.from(mark.id) }])
    else if (id !== mark.id) throw foreign(name)
    return mark.id
  }
  const begun = await markIn(directory, ENGINE_BEGUN)
  if (id !== undefined ? id !== begun?.id : await holdsAny(storage)) throw foreign(name)
  const fresh = begun?.id ?? randomUUID()
  await replaceFile(join(directory, ENGINE_BEGUN), `${JSON.stringify({ id: fresh, name })}\n`)
  // Stops builds without engine support from creating an empty LevelDB here. This also syncs the
  // directory, so both files are durable before the engine gets the ID. If a power loss dropped the
  // ID file, the engine would seem to belong to another node.
  await keepOut(directory)
  await storage.write([{ key: KEY, value: Buffer.from(fresh) }])
  await rename(join(directory, ENGINE_BEGUN), join(directory, ENGINE_MARK))
  return fresh
}

/**
 * Creates a check of the engine ID for use at run time, because an out-of-process engine can
 * restart with different data at any moment.
 */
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
      // A corrupt ID is no evidence that the rows belong to another node.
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
