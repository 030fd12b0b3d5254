/** Opens an agent's row store, on LevelDB or on a custom engine. */
import { createAdvice, type AdvisedStep } from '../../../base/text/advice.ts'
import { command, msg, setting, type MessageText } from '../../../base/text/message.ts'
import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Engine, OpenEngine, StorageError } from '../../../base/storage.ts'
import { DiskReserve } from '../../../agent/disk/free-space.ts'
import { toStorageError } from '../../../agent/disk/leveldb/level-errors.ts'
import { PRIVATE_DIRECTORY_MODE } from '../../../agent/disk/private-files.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import { OperatorError } from '../../../agent/failure.ts'
import { verifyEngineId, readEngineIdFile, createEngineSentinel } from './engine-id.ts'
import { EngineStorage } from './supervised-engine.ts'
import { LevelStorage } from './leveldb/level-storage.ts'

export type AgentStorage = LevelStorage | EngineStorage

export interface NamedEngine {
  /** The value of `--storage`, used in messages. */
  readonly name: string
  readonly open: OpenEngine
}

export interface StorageOptions {
  readonly directory: string
  /** Bytes that must stay free on the disk. */
  readonly reserve: number
  /**
   * Called with the error after a failed write or probe, and with undefined after a successful one.
   */
  readonly heard: (error: StorageError | undefined) => void
  /** Called if the engine scans or drops only the beginning of a key range. */
  readonly onTruncatedRange?: () => void
  /** Called when an engine that had lost this node's rows has them again. */
  readonly onEngineRestored?: () => void
  /** Called with the file name if a LevelDB log has lost acknowledged writes. */
  readonly onLoss?: (log: string) => Promise<void>
  /** The steps by which an operator rebuilds the rows from other replicas. */
  readonly rebuildSteps: readonly AdvisedStep[]
}

/**
 * Opens the store, on LevelDB unless `engine` is given.
 * @throws {StorageError | OperatorError} if the store cannot be opened; existing data is left
 *   untouched
 */
export async function openStorage(
  options: StorageOptions,
  engine?: NamedEngine,
): Promise<AgentStorage> {
  const { directory, rebuildSteps, reserve, heard, onLoss } = options
  await checkEngineKind(options, engine !== undefined)
  if (engine === undefined)
    return LevelStorage.open(directory, {
      reserve,
      heard,
      ...(onLoss && { onLoss }),
      mayPreallocateLog: () => true,
      allowsZeroedRecords: true,
      scansCurrentRows: true,
    })
  const storage = await openEngineStorage(options, engine)
  try {
    const id = await verifyEngineId(directory, storage, engine.name, rebuildSteps)
    storage.requireSentinel(createEngineSentinel(id, engine.name))
    return storage
  } catch (error) {
    await storage.close()
    throw error instanceof OperatorError ? error : toStorageError(directory, error)
  }
}

type StoredRows = Pick<StorageOptions, 'directory' | 'rebuildSteps'>

/**
 * Checks that the settings have not switched between LevelDB and a custom engine.
 * @throws {OperatorError} rows.other-engine
 */
export async function checkEngineKind(rows: StoredRows, isCustom: boolean): Promise<void> {
  const idFile = await readEngineIdFile(rows.directory)
  if (!isCustom && idFile !== undefined)
    throw createWrongEngineError(
      rows,
      `the storage engine ${idFile.name}`,
      msg`with ${setting('storage')} set to that engine`,
    )
  if (isCustom && existsSync(join(rows.directory, 'CURRENT')))
    throw createWrongEngineError(rows, 'LevelDB', msg`without ${setting('storage')}`)
}

async function openEngineStorage(
  options: StorageOptions,
  engine: NamedEngine,
): Promise<EngineStorage> {
  const { directory, reserve, heard: onWriteResult } = options
  const engineDirectory = join(directory, 'engine')
  await mkdir(engineDirectory, { recursive: true, mode: PRIVATE_DIRECTORY_MODE }).catch(
    (error: unknown) => {
      throw toStorageError(directory, error)
    },
  )
  const diskReserve = new DiskReserve(directory, reserve)
  const opened = await openValidatedEngine(engine, engineDirectory)
  return new EngineStorage(opened, { ...options, name: engine.name, diskReserve, onWriteResult })
}

/**
 * Opens an engine and checks that it has all required methods.
 * @throws {OperatorError} rows.failed
 */
export async function openValidatedEngine(
  { name, open }: NamedEngine,
  directory: string,
): Promise<Engine> {
  try {
    return validateEngine(await open(directory))
  } catch (error) {
    throw new OperatorError(
      'rows.failed',
      `Cannot open the storage engine ${name} (${errorMessage(error)}).`,
      msg`Check that it is running, and read its log. ${command('contract')} tests an engine without an agent.`,
      error,
    )
  }
}

const REQUIRED_METHODS = ['get', 'write', 'scan', 'drop', 'close'] as const

/** Engine modules may be plain JavaScript, so their methods are checked at run time. */
function validateEngine(engine: Engine): Engine {
  const calls = new Map<string, unknown>(REQUIRED_METHODS.map((call) => [call, engine[call]]))
  const missing = REQUIRED_METHODS.filter((call) => typeof calls.get(call) !== 'function')
  if (missing.length > 0) throw new TypeError(`missing methods: ${missing.join(', ')}`)
  return engine
}

function createWrongEngineError(
  { directory, rebuildSteps: [first, ...others] }: StoredRows,
  name: string,
  how: MessageText,
): OperatorError {
  const why = 'to move the rows to another engine'
  return new OperatorError(
    'rows.other-engine',
    `The rows of ${directory} are stored in ${name}.`,
    createAdvice(msg`Start the agent ${how}`, ...(first ? [{ ...first, why }, ...others] : [])),
  )
}
