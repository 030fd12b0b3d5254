/**
 * Replaces an agent when a development server evaluates the module that started it again. The old
 * agent would otherwise keep running old code, and the new one would take another data directory
 * and become one more voter. After a restart, the first agent alone would have no majority.
 *
 * An application that starts several agents on purpose does so from one evaluation of a module, or
 * gives them different names, directories or addresses.
 */
import { resolve } from 'node:path'
import { msg, setting } from '../../base/text/message.ts'
import { warnOnce } from '../../base/warn-once.ts'
import type { AgentCore } from '../agent-interface.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { renderForOrigins } from '../configuration/origins.ts'
import type { CallingModule } from '../system/calling-module.ts'

/** Shared with other versions of this library, so fields may only be added. */
interface StartedAgent {
  /** The settings that tell the agents of one process apart. */
  readonly key: string
  readonly caller: CallingModule | undefined
  /** Waits for the agent to start, and stops it. Never rejects. */
  stop(): Promise<void>
}

/** Process-wide, because a bundler evaluates this library again too. Bounded by the agents. */
const REGISTRY_KEY = Symbol.for('murmuration: agents by calling module')

/** Stops the agents that an earlier evaluation of the calling module started, then calls `start`. */
export function startAfterReload(
  configuration: Configuration,
  caller: CallingModule | undefined,
  start: () => Promise<AgentCore>,
): Promise<AgentCore> {
  const { cluster, name, dataDir, origins } = configuration
  const key = JSON.stringify([cluster, name, resolve(dataDir)])
  const registry = getRegistry()
  const alike = [...registry].filter((each) => each.key === key)
  const outdated = alike.filter((each) => isReload(each.caller, caller))
  if (outdated.length < alike.length)
    warnOnce('several agents', renderForOrigins(origins, SEVERAL_AGENTS_WARNING))
  if (outdated.length > 0)
    warnOnce('replaced agent', renderForOrigins(origins, REPLACEMENT_WARNING))
  const starting = Promise.all(outdated.map((each) => each.stop())).then(start)
  const entry: StartedAgent = {
    key,
    caller,
    stop: () => starting.then((agent) => agent.stop('drain')).catch(() => undefined),
  }
  registry.add(entry)
  const unregister = (): void => void registry.delete(entry)
  starting.then(({ ended }) => ended).then(unregister, unregister)
  return starting
}

const SEVERAL_AGENTS_WARNING = msg`This process starts another agent with the same settings, which
  becomes a member of its own. If a module was reloaded, keep the first agent on globalThis instead.
  To run several agents on purpose, give each a ${setting('name')}.`

const REPLACEMENT_WARNING = msg`The module that started an agent was loaded again, so that agent stops
  and a new one replaces it. To run several agents on purpose, give each a ${setting('name')}.`

function isReload(before: CallingModule | undefined, now: CallingModule | undefined): boolean {
  return before !== undefined && before.file === now?.file && before.evaluation !== now.evaluation
}

function getRegistry(): Set<StartedAgent> {
  const existing: unknown = Reflect.get(globalThis, REGISTRY_KEY)
  if (isRegistry(existing)) return existing
  const created = new Set<StartedAgent>()
  Reflect.set(globalThis, REGISTRY_KEY, created)
  return created
}

function isRegistry(value: unknown): value is Set<StartedAgent> {
  return value instanceof Set
}
