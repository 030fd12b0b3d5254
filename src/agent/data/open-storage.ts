/** Opens the store for the rows of an agent: LevelDB, or another engine. */
import { advise, type AdvisedStep } from '../../base/advice.js'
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

/** Opens an engine. @param directory for files of its own; it exists, and is empty at the first start */
export type OpenEngine = (directory: string) => Engine | Promise<Engine>

export type KeptStorage = LevelStorage | EngineStorage

export interface NamedEngine {
  /** As `--storage` names it, for messages. */
  readonly name: string
  readonly open: OpenEngine
}

export interface StorageOptions {
  readonly directory: string
  /** Bytes that must stay free on the disk. */
  readonly reserve: number
  /** Told why a write was refused, and undefined when one was taken, or would be. */
  readonly heard: (trouble: StorageError | undefined) => void
  /** See `EngineCare.onCut`. */
  readonly onCut?: () => void
  /** See `EngineCare.onBack`. */
  readonly onBack?: () => void
  /** See `LevelOptions.onLoss`. */
  readonly onLoss?: (log: string) => Promise<void>
  /** What an operator does to get the rows from other replicas. */
  readonly anew: readonly AdvisedStep[]
}

/** @throws {StorageError | OperatorError} where the store cannot be opened; nothing was overwritten then */
export async function openStorage(
  options: StorageOptions,
  engine?: NamedEngine,
): Promise<KeptStorage> {
  const { directory, anew } = options
  const mark = await engineMark(directory)
  if (engine === undefined) {
    if (mark !== undefined)
      throw elsewhere(options, `the engine ${mark.name}`, 'with that engine (--storage)')
    return LevelStorage.open(directory, options)
  }
  if (existsSync(join(directory, 'CURRENT')))
    throw elsewhere(options, 'LevelDB', 'without --storage')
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

/** Opens an engine, and checks that it has all calls. @throws {OperatorError} rows.failed */
export async function openedEngine(
  { name, open }: NamedEngine,
  directory: string,
): Promise<Engine> {
  try {
    return checked(await open(directory))
  } catch (error) {
    throw new OperatorError(
      'rows.failed',
      `The engine ${name} cannot be opened (${errorText(error)}).`,
      'Check that it runs, and see its own messages; `murmur contract` tests it alone.',
      error,
    )
  }
}

const CALLS = ['get', 'write', 'scan', 'drop', 'close'] as const

/** A module need not be typed, so its engine is checked when it is opened. */
function checked(engine: Engine): Engine {
  const calls = new Map<string, unknown>(CALLS.map((call) => [call, engine[call]]))
  const missing = CALLS.filter((call) => typeof calls.get(call) !== 'function')
  if (missing.length > 0) throw new TypeError(`it has no ${missing.join(', no ')}`)
  return engine
}

function elsewhere(
  { directory, anew: [first, ...others] }: StorageOptions,
  name: string,
  how: string,
): OperatorError {
  const why = 'to have them in another engine'
  return new OperatorError(
    'rows.other-engine',
    `The rows of ${directory} are kept by ${name}.`,
    advise(`Start the agent ${how}`, ...(first ? [{ ...first, why }, ...others] : [])),
  )
}
