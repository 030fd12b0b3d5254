/**
 * Verifies that an engine outside the data directory holds this node's rows. The same ID is stored
 * in the directory and in the engine. An engine that is now empty, or that belongs to another node,
 * is rejected: quorums would otherwise count its responses for rows that it does not have.
 */
import { randomUUID } from 'node:crypto'
import {
  PENDING_ENGINE_ID_FILE,
  ENGINE_ID_FILE,
  withRowsLostCondition,
} from '../../../agent/disk/rows-directory.ts'
import { createAdvice, type AdvisedStep } from '../../../base/text/advice.ts'
import { rename } from 'node:fs/promises'
import { join } from 'node:path'
import * as v from 'valibot'
import { ALL_KEYS, CorruptRowError, StorageError, type Storage } from '../../../base/storage.ts'
import { readJsonFile, replaceFile } from '../../../agent/disk/atomic-file.ts'
import { OperatorError } from '../../../agent/failure.ts'
import { findFirstKey } from '../core/corrupt-row-scan.ts'
import { writeDowngradeBlocker } from './leveldb/level-storage.ts'
import { stripValueChecksum } from './checksummed-storage.ts'
import type { Sentinel } from './supervised-engine.ts'

/** The key under which the engine stores the ID. It sorts before all rows. */
const ENGINE_ID_KEY = Uint8Array.of(0x21, 0x65)
/** Placeholder for a stored ID that fails its checksum. It cannot collide with a real ID. */
const CORRUPT_ID = 'damaged'

const EngineIdFileSchema = v.object({
  id: v.string(),
  /** The value of `--storage` at the first start. */
  name: v.string(),
})

type EngineIdFile = v.InferOutput<typeof EngineIdFileSchema>

/**
 * Reads the engine ID file, or the pending one left by an interrupted first start. Returns
 * undefined if neither exists.
 */
export async function readEngineIdFile(directory: string): Promise<EngineIdFile | undefined> {
  return (
    (await readIdFile(directory, ENGINE_ID_FILE)) ?? readIdFile(directory, PENDING_ENGINE_ID_FILE)
  )
}

function readIdFile(directory: string, name: string): Promise<EngineIdFile | undefined> {
  return readJsonFile(join(directory, name), EngineIdFileSchema)
}

/**
 * Verifies the ID stored in the engine. On the first start, generates an ID and writes it to both
 * the directory and the engine.
 *
 * @param rebuildSteps the steps by which an operator rebuilds the rows from other replicas
 * @returns the ID
 * @throws {OperatorError} rows.missing, rows.other-engine
 */
export async function verifyEngineId(
  directory: string,
  storage: Storage,
  name: string,
  rebuildSteps: readonly AdvisedStep[],
): Promise<string> {
  const id = await readStoredId(storage)
  const idFile = await readIdFile(directory, ENGINE_ID_FILE)
  if (idFile !== undefined) {
    if (id === undefined) throw createEmptyEngineError(name, rebuildSteps)
    // The stored ID is corrupt. Repair cannot restore it, since no other replica has it, so rewrite
    // it here.
    if (id === CORRUPT_ID)
      await storage.write([{ key: ENGINE_ID_KEY, value: Buffer.from(idFile.id) }])
    else if (id !== idFile.id) throw createForeignEngineError(name)
    return idFile.id
  }
  const pendingIdFile = await readIdFile(directory, PENDING_ENGINE_ID_FILE)
  // Without an ID the engine must be empty. An entry that no agent wrote looks corrupt.
  const isForeign =
    id === undefined
      ? (await findFirstKey(storage, ALL_KEYS)) !== undefined
      : id !== pendingIdFile?.id
  if (isForeign) throw createForeignEngineError(name)
  const newId = pendingIdFile?.id ?? randomUUID()
  await replaceFile(
    join(directory, PENDING_ENGINE_ID_FILE),
    `${JSON.stringify({ id: newId, name })}\n`,
  )
  // Stops builds without engine support from creating an empty LevelDB here. This also syncs the
  // directory, so both files are durable before the engine gets the ID. If a power loss dropped the
  // ID file, the engine would seem to belong to another node.
  await writeDowngradeBlocker(directory)
  await storage.write([{ key: ENGINE_ID_KEY, value: Buffer.from(newId) }])
  await rename(join(directory, PENDING_ENGINE_ID_FILE), join(directory, ENGINE_ID_FILE))
  return newId
}

/**
 * Creates a check of the engine ID for use at run time, because an out-of-process engine can
 * restart with different data at any moment.
 */
export function createEngineSentinel(id: string, name: string): Sentinel {
  const createError = (what: string): StorageError =>
    new StorageError(
      'damaged',
      `The storage engine ${name} had the rows of this node, but now ${what}.`,
      'Restore its data. The agent then recovers without a restart.',
    )
  return {
    key: ENGINE_ID_KEY,
    validate: (stored) => {
      if (stored === undefined) return createError('is empty')
      // A corrupt ID is no evidence that the rows belong to another node.
      const storedId = stripValueChecksum(ENGINE_ID_KEY, stored, false)
      const isOther = storedId !== undefined && Buffer.from(storedId).toString() !== id
      return isOther ? createError('has those of another node') : undefined
    },
  }
}

async function readStoredId(storage: Storage): Promise<string | undefined> {
  try {
    const storedId = await storage.get(ENGINE_ID_KEY)
    return storedId && Buffer.from(storedId).toString()
  } catch (error) {
    if (error instanceof CorruptRowError) return CORRUPT_ID
    throw error
  }
}

function createEmptyEngineError(name: string, rebuildSteps: readonly AdvisedStep[]): OperatorError {
  return new OperatorError(
    'rows.missing',
    `The storage engine ${name} had the rows of this node, but now is empty.`,
    createAdvice('Restore its data', ...withRowsLostCondition(rebuildSteps)).steps,
  )
}

function createForeignEngineError(name: string): OperatorError {
  return new OperatorError(
    'rows.other-engine',
    `The storage engine ${name} contains data that does not belong to this node.`,
    'Give each node its own engine, database or table, which must be empty when the node first starts.',
  )
}
