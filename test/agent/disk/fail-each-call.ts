/**
 * A child process that runs under `failing-calls.c`. It repeats one workload (open, write, rotation
 * of the log, failed write, reopen, close), and fails another of its file operations each time.
 */
import { cpSync, existsSync, rmSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { StateDatabase } from '../../../src/agent/disk/state-database.ts'
import { ALL_KEYS } from '../../../src/base/storage.ts'
import { LevelStorage } from '../../../src/features/kv/agent/leveldb/level-storage.ts'
import { readEntries } from '../../features/kv/agent/zeroed-log.ts'

interface Store {
  put(key: string, value: Uint8Array): Promise<void>
  /** Valid before the first write. */
  listKeys(): Promise<string[]>
  close(): Promise<void>
}

type OpenStore = (directory: string, onLoss: () => Promise<void>) => Promise<Store>

/** The state database has a write buffer of this size too. */
const WRITE_BUFFER_BYTES = 128 * 1024

const STORES = {
  async rows(directory, onLoss) {
    const options = { onLoss, reserve: 0, writeBuffer: WRITE_BUFFER_BYTES }
    const storage = await LevelStorage.open(directory, options)
    return {
      put: (key, value) => storage.write([{ key: Buffer.from(key), value }]),
      listKeys: async () =>
        (await readEntries(storage, ALL_KEYS)).map(({ key }) => Buffer.from(key).toString()),
      close: () => storage.close(),
    }
  },
  async votes(directory, onLoss) {
    const { database, stored } = await StateDatabase.open(directory, { onLoss })
    return {
      put: (key, bytes) => database.write([{ key, bytes }]),
      listKeys: () => Promise.resolve([...stored.keys()]),
      close: () => database.close(),
    }
  },
} satisfies Record<string, OpenStore>

export interface Fault {
  readonly store: keyof typeof STORES
  readonly error: 'EIO' | 'EMFILE' | 'ENOSPC'
  /** The number of consecutive operations that fail. */
  readonly count: number
}

export interface Outcome {
  /** The number of operations before the first that failed. */
  readonly position: number
  /** Acknowledged keys that the next open did not find. */
  readonly missing: readonly string[]
  readonly isLossReported: boolean
}

const SMALL = Buffer.alloc(10, 1)
/** Fills the write buffer, so that the next write rotates the log. */
const LARGE = Buffer.alloc(WRITE_BUFFER_BYTES, 1)

const ignore = (): undefined => undefined
const control = (command: string): boolean => existsSync(`/fault/${command}`)

/** Prints the outcomes as JSON. */
export async function failEachCall(root: string, { store, error, count }: Fault): Promise<void> {
  const open: OpenStore = STORES[store]
  const original = join(root, 'original')
  const directory = join(root, 'copy')
  const stored = await createOriginal(open, original)
  const outcomes: Outcome[] = []
  for (let position = 0; ; position++) {
    rmSync(directory, { recursive: true, force: true })
    cpSync(original, directory, { recursive: true })
    let isLossReported = false
    const onLoss = (): Promise<void> => Promise.resolve(void (isLossReported = true))
    control(`arm/${position}/${count}/${constants.errno[error]}`)
    const written = await open(directory, onLoss).then(runWorkload, () => [])
    if (!control('disarm')) break
    const reopened = await open(directory, onLoss)
    const keys = await reopened.listKeys()
    await reopened.close()
    const missing = [...stored, ...written].filter((key) => !keys.includes(key))
    outcomes.push({ position, missing, isLossReported })
  }
  process.stdout.write(JSON.stringify(outcomes))
}

/** Stores one key in a table and one in the log, and returns them. */
async function createOriginal(open: OpenStore, directory: string): Promise<string[]> {
  const keys = ['in a table', 'in the log']
  for (const key of keys) {
    const store = await open(directory, () => Promise.resolve())
    await store.put(key, SMALL)
    await store.close()
  }
  return keys
}

/** Returns the acknowledged keys. */
async function runWorkload(store: Store): Promise<string[]> {
  const acknowledged: string[] = []
  const put = (key: string, value: Uint8Array): Promise<unknown> =>
    store.put(key, value).then(() => acknowledged.push(key), ignore)
  await put('before the rotation', LARGE)
  await put('after the rotation', SMALL)
  control('sync')
  await put('causes the reopen', SMALL)
  await put('after the reopen', SMALL)
  await put('last', SMALL)
  await store.close().catch(ignore)
  return acknowledged
}
