/**
 * Loads `murmur agent`. The build has it in two forms: one script, which starts from a code cache in
 * about half the CPU time, and ES modules, which need less memory than compiling that script. The
 * modules are used whenever there can be no cache.
 */
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import type * as AgentScript from './agent-script.ts'
import { CachedScript } from './cached-script.ts'
import { StartMarker } from './start-marker.ts'

/** By then an agent has usually joined its cluster, and V8 has not yet discarded unused bytecode. */
const SAVE_DELAY_MS = 10_000
const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const
/** This file is bundled into the launcher, which lies next to the script. */
const SCRIPT_URL = new URL('murmur-agent.cjs', import.meta.url)
const SCRIPT_PATH = fileURLToPath(SCRIPT_URL)

/** The function that `agentScriptOptions` in scripts/bundle.mjs wraps around the bundle. */
type ScriptFunction = (
  require: NodeJS.Require,
  url: string,
  importModule: (url: string) => Promise<unknown>,
) => typeof AgentScript

/**
 * Runs `murmur agent`.
 * @returns the exit code
 */
export async function loadAndRunAgent(args: readonly string[]): Promise<number> {
  const marker = StartMarker.prepare(SCRIPT_PATH)
  const script = marker && openAgentScript((cacheId) => marker.create(cacheId))
  if (marker === undefined || script === undefined)
    return (await import('../agent-main.ts')).runAgentCommand(args)
  if (!script.isCached) setTimeout(() => script.saveCache(), SAVE_DELAY_MS).unref()
  const removeMarker = removeAtStopSignal(marker)
  const exitCode = await runAgentScript(script).runAgentCommand(args, removeMarker)
  // The command may have ended without starting an agent, for example because a port is in use.
  removeMarker()
  return exitCode
}

/**
 * Removes the marker if the process is told to stop while it starts, which is no fault of the cache.
 * @returns a function that removes it at once
 */
function removeAtStopSignal(marker: StartMarker): () => void {
  const remove = (): void => {
    marker.remove()
    for (const signal of STOP_SIGNALS) process.off(signal, handleSignal)
  }
  const handleSignal = (signal: NodeJS.Signals): void => {
    remove()
    // Until the agent has its own handler, the signal ends the process as usual.
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal)
  }
  for (const signal of STOP_SIGNALS) process.on(signal, handleSignal)
  return remove
}

/** @param mayLoad decides whether a valid cache is loaded */
export function openAgentScript(mayLoad: (cacheId: number) => boolean): CachedScript | undefined {
  // Most options of V8 invalidate a cache, so only a process without options uses one.
  if (process.execArgv.length > 0 || (process.env['NODE_OPTIONS'] ?? '') !== '') return undefined
  return CachedScript.open(SCRIPT_PATH, mayLoad)
}

export function runAgentScript(script: CachedScript): typeof AgentScript {
  // oxlint-disable-next-line typescript/consistent-type-assertions -- the build defines the type
  const evaluate = script.run() as ScriptFunction
  return evaluate(createRequire(SCRIPT_URL), SCRIPT_URL.href, (url) => import(url))
}
