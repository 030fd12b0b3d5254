/**
 * The state file of a local cluster, DIR/cluster.json: its agents and the last PID of each.
 * `process.ts` checks whether that process is still running.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { parsedJson } from '../../base/json.js'
import { errorCodes, errorText } from '../../base/thrown.js'
import { CommandFailure } from '../failure.js'

const FORMAT = 1

export const statePath = (dir: string): string => join(dir, 'cluster.json')

const port = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65535))
const local = v.object({
  name: v.pipe(v.string(), v.regex(/^n[1-9]\d*$/)),
  /** The PID of the agent's latest process. Null before the first start and after a stop. */
  pid: v.nullable(v.pipe(v.number(), v.integer(), v.minValue(2))),
  bind: v.string(),
  api: v.string(),
  /** Flags for this agent only, appended after the shared flags. */
  flags: v.optional(v.array(v.string())),
})
const stateSchema = v.object({
  format: v.literal(FORMAT),
  basePort: port,
  /** Flags of every agent, such as --profile calm. */
  flags: v.array(v.string()),
  agents: v.array(local),
})

export type LocalAgent = v.InferOutput<typeof local>
export type LocalState = v.InferOutput<typeof stateSchema>

/**
 * Reads the state. Returns undefined if there is no local cluster.
 * @throws {CommandFailure} if the file is unreadable or invalid
 */
export function readState(dir: string): LocalState | undefined {
  const path = statePath(dir)
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch (thrown) {
    if (errorCodes(thrown).includes('ENOENT') || errorCodes(thrown).includes('ENOTDIR'))
      return undefined
    throw new CommandFailure(`Cannot read ${path} (${errorText(thrown)}). Check its permissions.`)
  }
  const state = v.safeParse(stateSchema, parsedJson(text))
  if (state.success) return state.output
  throw new CommandFailure(
    `${path} is not a valid state file for this version. Move ${dir} away, or use another ` +
      '--dir.',
  )
}

/** Replaces the state file atomically, so that concurrent commands never read a partial state. */
export function writeState(dir: string, state: LocalState): void {
  const path = statePath(dir)
  const draft = `${path}.${process.pid}`
  try {
    mkdirSync(dir, { recursive: true })
    writeFileSync(draft, `${JSON.stringify(state, null, 2)}\n`)
    renameSync(draft, path)
  } catch (thrown) {
    if (existsSync(draft)) rmSync(draft)
    throw new CommandFailure(
      `Cannot write ${path} (${errorText(thrown)}). Free some disk space, or use another --dir.`,
    )
  }
}

/** Records an agent's PID. Rereads the state first, to preserve changes made by other commands. */
export function remember(dir: string, name: string, pid: number | null): void {
  const state = readState(dir)
  if (state === undefined) return
  const agents = state.agents.map((agent) => (agent.name === name ? { ...agent, pid } : agent))
  writeState(dir, { ...state, agents })
}

/** Clears an agent's PID, unless another command has restarted the agent since. */
export function forget(dir: string, { name, pid }: LocalAgent): void {
  const now = readState(dir)?.agents.find((agent) => agent.name === name)
  if (now?.pid === pid) remember(dir, name, null)
}

export const newState = (basePort: number, flags: readonly string[]): LocalState => ({
  format: FORMAT,
  basePort,
  flags: [...flags],
  agents: [],
})
