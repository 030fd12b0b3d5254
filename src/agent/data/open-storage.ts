/** Opens an agent's row store, on LevelDB or on a custom engine. */
import { advise, type AdvisedStep } from '../../base/advice.js'
import { command, msg, setting, type MessageText } from '../../base/message.js'
import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Engine, StorageError } from '../../rows/storage.js'
import { DiskReserve } from '../disk/free-room.js'
import { storageError } from '../disk/level-file.js'
import { PRIVATE_DIRECTORY } from '../disk/private-files.js'
import { errorText } from '../../base/thrown.js'
import { OperatorError } from '../failure.js'
import { checkEngine, engineMark, sentinelOf } from './engine-mark.js'
import { EngineStorage } from './watched-engine.js'
import { LevelStorage } from './level-storage.js'

/**
 * Opens an engine.
 * @param directory a directory for the engine's files; it exists, and is empty on the first start
 */
export type OpenEngine = (directory: string) => Engine | Promise<Engine>

export type KeptStorage = LevelStorage | EngineStorage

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
  readonly heard: (trouble: StorageError | undefined) => void
  /** Called if the engine scans or drops only the beginning of a key range. */
  readonly onCut?: () => void
  /** Called when an engine that had lost this node's rows has them again. */
  readonly onBack?: () => void
  /** Called with the file name if a LevelDB log is corrupt and rows were lost. */
  readonly onLoss?: (log: string) => Promise<void>
  /** The steps by which an operator rebuilds the rows from other replicas. */
  readonly anew: readonly AdvisedStep[]
}

/**
 * Opens the store, on LevelDB unless `engine` is given.
 * @throws {StorageError | OperatorError} if the store cannot be opened; existing data is left
 *   untouched
 */
export async function openStorage(
  options: StorageOptions,
  engine?: NamedEngine,
): Promise<KeptStorage> {
  const { directory, anew } = options
  const mark = await engineMark(directory)
  if (engine === undefined) {
    if (mark !== undefined)
      throw elsewhere(
        options,
        `the storage engine ${mark.name}`,
        msg`with ${setting('storage')} set to that engine`,
      )
    return LevelStorage.open(directory, options)
  }
  if (existsSync(join(directory, 'CURRENT')))
    throw elsewhere(options, 'LevelDB', msg`without ${setting('storage')}`)
  const storage = await openEngine(options, engine)
  try {
    const id = await checkEngine(directory, storage, engine.name, anew)
    storage.guard(sentinelOf(id, engine.name))
    return storage
  } catch (error) {
    await storage.close()
    throw error instanceof OperatorError ? error : storageError(directory, error)
  }
}

async function openEngine(
  { directory, reserve, heard, onCut, onBack }: StorageOptions,
  { name, open }: NamedEngine,
): Promise<EngineStorage> {
  const own = join(directory, 'engine')
  await mkdir(own, { recursive: true, mode: PRIVATE_DIRECTORY }).catch((error: unknown) => {
    throw storageError(directory, error)
  })
  const care = { name, heard, room: new DiskReserve(directory, reserve), onCut, onBack }
  return new EngineStorage(await openedEngine({ name, open }, own), care)
}

/**
 * Opens an engine and checks that it has all required methods.
 * @throws {OperatorError} rows.failed
 */
export async function openedEngine(
  { name, open }: NamedEngine,
  directory: string,
): Promise<Engine> {
  try {
    return checked(await open(directory))
  } catch (error) {
    throw new OperatorError(
      'rows.failed',
      `Cannot open the storage engine ${name} (${errorText(error)}).`,
      msg`Check that it is running, and read its log. ${command('contract')} tests an engine without an agent.`,
      error,
    )
  }
}

const CALLS = ['get', 'write', 'scan', 'drop', 'close'] as const

/** Engine modules may be plain JavaScript, so their methods are checked at run time. */
function checked(engine: Engine): Engine {
  const calls = new Map<string, unknown>(CALLS.map((call) => [call, engine[call]]))
  const missing = CALLS.filter((call) => typeof calls.get(call) !== 'function')
  if (missing.length > 0) throw new TypeError(`missing methods: ${missing.join(', ')}`)
  return engine
}

function elsewhere(
  { directory, anew: [first, ...others] }: StorageOptions,
  name: string,
  how: MessageText,
): OperatorError {
  const why = 'to move the rows to another engine'
  return new OperatorError(
    'rows.other-engine',
    `The rows of ${directory} are stored in ${name}.`,
    advise(msg`Start the agent ${how}`, ...(first ? [{ ...first, why }, ...others] : [])),
  )
}
