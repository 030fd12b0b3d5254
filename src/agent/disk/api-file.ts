/**
 * The file in which an agent that chooses its own API port records that port. Commands that are run
 * beside the data directory read it, because the default port may be another cluster's.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { tryParseJson } from '../../base/json.js'
import type { Address } from '../../base/machine.js'
import { readProcStat } from '../system/proc-stat.js'
import { replaceFile } from './atomic-file.js'

export const API_FILE = 'api.json'

/** The index of `starttime` in the result of `readProcStat`. */
const START_TIME_FIELD = 19

const ApiFileSchema = v.object({
  address: v.string(),
  cluster: v.string(),
  pid: v.pipe(v.number(), v.integer(), v.minValue(1)),
  /** A killed agent leaves the file behind, and PIDs are reused. Only Linux tells this time. */
  startTime: v.optional(v.string()),
})

type RunningApi = Pick<v.InferOutput<typeof ApiFileSchema>, 'address' | 'cluster'>

/** The data directory deletes the file when it is closed. */
export function writeApiFile(dataDir: string, address: Address, cluster: string): Promise<void> {
  const { pid } = process
  const content = { address, cluster, pid, startTime: readProcStat(pid)[START_TIME_FIELD] }
  return replaceFile(join(dataDir, API_FILE), `${JSON.stringify(content)}\n`)
}

/** Returns undefined unless this user can read the file, and the agent that wrote it still runs. */
export function readRunningApi(dataDir: string): RunningApi | undefined {
  try {
    const text = readFileSync(join(dataDir, API_FILE), 'utf8')
    const { pid, startTime, ...api } = v.parse(ApiFileSchema, tryParseJson(text))
    const isRunning =
      startTime === undefined
        ? process.kill(pid, 0)
        : readProcStat(pid)[START_TIME_FIELD] === startTime
    return isRunning ? api : undefined
  } catch {
    return undefined
  }
}
