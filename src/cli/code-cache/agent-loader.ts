/**
 * Loads `murmur agent`. The build has it in two forms: one script, which starts from a code cache in
 * about half the CPU time, and ES modules, which need less memory than compiling that script. The
 * modules are used whenever there can be no cache.
 */
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import type * as AgentScript from './agent-script.js'
import { CachedScript } from './cached-script.js'

/** By then an agent has usually joined its cluster, and V8 has not yet discarded unused bytecode. */
const SAVE_DELAY_MS = 10_000
/** This file is bundled into the launcher, which lies next to the script. */
const SCRIPT_URL = new URL('murmur-agent.cjs', import.meta.url)

/** The function that `agentScriptOptions` in scripts/bundle.mjs wraps around the bundle. */
type ScriptFunction = (
  require: NodeJS.Require,
  url: string,
  importModule: (url: string) => Promise<unknown>,
) => typeof AgentScript

export async function loadAgent(): Promise<Pick<typeof AgentScript, 'runAgentCommand'>> {
  const script = openAgentScript()
  if (script === undefined) return import('../agent-main.js')
  if (!script.isCached) setTimeout(() => script.saveCache(), SAVE_DELAY_MS).unref()
  return runAgentScript(script)
}

export function openAgentScript(): CachedScript | undefined {
  // Most options of V8 invalidate a cache, so only a process without options uses one.
  if (process.execArgv.length > 0 || (process.env['NODE_OPTIONS'] ?? '') !== '') return undefined
  return CachedScript.open(fileURLToPath(SCRIPT_URL))
}

export function runAgentScript(script: CachedScript): typeof AgentScript {
  // oxlint-disable-next-line typescript/consistent-type-assertions -- the build defines the type
  const evaluate = script.run() as ScriptFunction
  return evaluate(createRequire(SCRIPT_URL), SCRIPT_URL.href, (url) => import(url))
}
