/**
 * The file in which an agent that chooses its own API port records that port. Commands in its working
 * directory read it, because the default port may be another cluster's.
 *
 * It is in the data directory if that is one of `./murmur-data*`, where root finds it too, and
 * otherwise in the user's directory.
 */
import { readdirSync, readFileSync, realpathSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import * as v from 'valibot'
import { splitAddress } from '../../base/address.ts'
import { tryParseJson } from '../../base/wire/json.ts'
import type { Address } from '../../base/machine.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { readProcStat } from '../system/proc-stat.ts'
import type { Scope } from '../system/scope.ts'
import { replaceFile } from './atomic-file.ts'
import { PRIVATE_DIRECTORY_MODE, PRIVATE_FILE_MODE } from './private-files.ts'
import { listUserDirectories, openUserDirectory } from './user-directory.ts'

export const API_FILE = 'api.json'
export const DEFAULT_DATA_DIR = 'murmur-data'
/** Has one file for each port. */
const USER_FOLDER = 'apis'

/** The index of `starttime` in the result of `readProcStat`. */
const START_TIME_FIELD = 19

const ApiFileSchema = v.object({
  address: v.string(),
  cluster: v.string(),
  /** The agent's working directory. */
  directory: v.string(),
  pid: v.pipe(v.number(), v.integer(), v.minValue(1)),
  /** A killed agent leaves the file behind, and PIDs are reused. Only Linux tells this time. */
  startTime: v.optional(v.string()),
})

export interface RunningApi extends v.InferOutput<typeof ApiFileSchema> {
  /** The name of the agent's data directory, if the file is there. */
  readonly dataDir?: string
}

/** The file means nothing after a reboot, and Node's `--permission` disables `fsync`. */
function writeUnsynced(path: string, content: string | Uint8Array): Promise<void> {
  return writeFile(path, content, { mode: PRIVATE_FILE_MODE })
}

/** A data directory deletes its file when it is closed, and `scope` deletes any other. */
export async function writeApiFile(
  { dataDir, ephemeral, cluster }: Configuration,
  address: Address,
  scope: Scope,
): Promise<void> {
  const { pid } = process
  const directory = findWorkingDirectory()
  if (directory === undefined) return
  const startTime = readProcStat(pid)[START_TIME_FIELD]
  const content = `${JSON.stringify({ address, cluster, directory, pid, startTime })}\n`
  if (!ephemeral && dirname(resolve(dataDir)) === directory && isUsualName(basename(dataDir)))
    return replaceFile(join(dataDir, API_FILE), content, { write: writeUnsynced })
  const home = await openUserDirectory()
  if (home === undefined) return
  const path = join(home, USER_FOLDER, `${splitAddress(address)?.port}.json`)
  scope.defer(() => rm(path, { force: true }).catch(() => undefined))
  // An agent needs no usable home.
  await mkdir(dirname(path), { recursive: true, mode: PRIVATE_DIRECTORY_MODE })
    .then(() => replaceFile(path, content, { write: writeUnsynced }))
    .catch(() => undefined)
}

/**
 * Returns the running agents of a working directory, as far as this user can read their files.
 * @param userHome see `listUserDirectories`
 */
export function listRunningApis(directory: string, userHome?: string): RunningApi[] {
  const inDataDirs = listNames(directory)
    .filter(isUsualName)
    .flatMap((dataDir) =>
      readIfRunning(join(directory, dataDir, API_FILE)).map((api) => ({ ...api, dataDir })),
    )
  const inHome = listUserDirectories(userHome)
    .map((home) => join(home, USER_FOLDER))
    .flatMap((folder) => listNames(folder).flatMap((name) => readIfRunning(join(folder, name))))
  return [...inDataDirs, ...inHome.filter((api) => isSamePath(api.directory, directory))]
}

/** Returns undefined if it has been deleted. No command can run there. */
export function findWorkingDirectory(): string | undefined {
  try {
    return process.cwd()
  } catch {
    return undefined
  }
}

function isUsualName(name: string): boolean {
  return name.startsWith(DEFAULT_DATA_DIR)
}

function isSamePath(real: string, path: string): boolean {
  try {
    return real === path || real === realpathSync(path)
  } catch {
    return false
  }
}

function listNames(folder: string): string[] {
  try {
    return readdirSync(folder)
  } catch {
    return []
  }
}

function readIfRunning(path: string): RunningApi[] {
  try {
    const api = v.parse(ApiFileSchema, tryParseJson(readFileSync(path, 'utf8')))
    const isRunning =
      api.startTime === undefined
        ? process.kill(api.pid, 0)
        : readProcStat(api.pid)[START_TIME_FIELD] === api.startTime
    return isRunning ? [api] : []
  } catch {
    return []
  }
}
