/**
 * The state file of a local cluster, DIR/cluster.json: its agents and the last PID of each.
 * `local-agents.ts` checks whether that process is still running.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { tryParseJson } from '../../base/wire/json.ts'
import { errorCodes, errorMessage } from '../../base/text/error-details.ts'
import { containsToken } from '../../base/text/secrets.ts'
import { CommandFailure } from '../failure.ts'
import { translateFormerFlags } from '../former-flags.ts'
import { replaceFileSync } from '../replace-file-sync.ts'

const FORMAT_VERSION = 1

export const statePath = (dir: string): string => join(dir, 'cluster.json')

const portSchema = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65535))
/** A cluster that an earlier release created may have flags under their former names. */
const flagsSchema = v.pipe(
  v.array(v.string()),
  v.transform((words) => translateFormerFlags(words)),
)
const localAgentSchema = v.object({
  name: v.pipe(v.string(), v.regex(/^n[1-9]\d*$/)),
  /** The PID of the agent's latest process. Null before the first start and after a stop. */
  pid: v.nullable(v.pipe(v.number(), v.integer(), v.minValue(2))),
  bind: v.string(),
  api: v.string(),
  /** Flags for this agent only, appended after the shared flags. */
  flags: v.optional(flagsSchema),
})
const stateSchema = v.object({
  format: v.literal(FORMAT_VERSION),
  basePort: portSchema,
  /** Flags of every agent, such as --profile calm. */
  flags: flagsSchema,
  /** Set if the cluster was created with --sample. `pending` until all rows are written. */
  sample: v.optional(v.picklist(['pending', 'written'])),
  /** The tokens of each agent, unless a flag says otherwise. Absent for the agent's default. */
  tokens: v.optional(v.pipe(v.number(), v.integer())),
  agents: v.array(localAgentSchema),
})

export type LocalAgent = v.InferOutput<typeof localAgentSchema>
export type LocalState = v.InferOutput<typeof stateSchema>

/**
 * Reads the state. Returns undefined if there is no local cluster.
 * @throws {CommandFailure} if the file is unreadable or invalid
 */
export function readLocalState(dir: string): LocalState | undefined {
  const path = statePath(dir)
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch (error) {
    if (errorCodes(error).includes('ENOENT') || errorCodes(error).includes('ENOTDIR'))
      return undefined
    throw new CommandFailure(`Cannot read ${path} (${errorMessage(error)}). Check its permissions.`)
  }
  const state = v.safeParse(stateSchema, tryParseJson(text))
  if (state.success) return state.output
  throw new CommandFailure(
    `${path} is not a valid state file for this version. Move ${dir} away, or use another ` +
      '--dir.',
  )
}

/** Replaces the state file atomically, so that concurrent commands never read a partial state. */
export function writeLocalState(dir: string, state: LocalState): void {
  const path = statePath(dir)
  try {
    mkdirSync(dir, { recursive: true })
    const text = `${JSON.stringify(state, null, 2)}\n`
    // The agents' flags may include a join token.
    const mode = containsToken(text) ? 0o600 : 0o666
    replaceFileSync(path, (tempPath) => writeFileSync(tempPath, text, { mode }))
  } catch (error) {
    throw new CommandFailure(
      `Cannot write ${path} (${errorMessage(error)}). Free some disk space, or use another --dir.`,
    )
  }
}

/** Records an agent's PID. Rereads the state first, to preserve changes made by other commands. */
export function recordAgentPid(dir: string, name: string, pid: number | null): void {
  const state = readLocalState(dir)
  if (state === undefined) return
  const agents = state.agents.map((agent) => (agent.name === name ? { ...agent, pid } : agent))
  writeLocalState(dir, { ...state, agents })
}

/** Clears an agent's PID, unless another command has restarted the agent since. */
export function clearAgentPid(dir: string, { name, pid }: LocalAgent): void {
  const current = readLocalState(dir)?.agents.find((agent) => agent.name === name)
  if (current?.pid === pid) recordAgentPid(dir, name, null)
}

export const createLocalState = (basePort: number, flags: readonly string[]): LocalState => ({
  format: FORMAT_VERSION,
  basePort,
  flags: [...flags],
  agents: [],
})
