/**
 * Stops embedded agents on Ctrl-C, SIGTERM or SIGHUP before the process exits. They release their
 * locks, so other agents need not wait for the failure detector. Does nothing if the application
 * handles the signal itself.
 */
import { constants } from 'node:os'
import type { Millis } from '../../base/machine.js'
import type { StopMode } from '../api/sources.js'
import { within } from '../system/deferred.js'

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
type Signal = (typeof SIGNALS)[number]

/** Covers one second for work under locks to finish, and the handover of the agent's vote. */
const STOP_TIMEOUT_MS: Millis = 6000
/**
 * Time for the application's last requests, before the agent stops. Supervisors usually wait at
 * least 30 s.
 */
const SERVER_CLOSE_TIMEOUT_MS: Millis = 10_000

interface Stoppable {
  readonly ended: Promise<void>
  stop(how: StopMode): Promise<void>
}

/**
 * Process-wide state, shared by all installed copies of this library, so that only one of them
 * handles signals.
 */
interface SignalRegistry {
  /** Bounded by the agents that the application starts. */
  readonly agents: Set<Stoppable>
  isStopping: boolean
  /** The installed signal listener, if any. */
  listener: ((signal: Signal) => void) | undefined
}

const REGISTRY_KEY = Symbol.for('murmuration: running agents')
const registry = getOrCreateRegistry()

/**
 * Stops the agent on the first signal. The listeners stay installed while any agent runs.
 * @param closeFirst awaited before the agent stops
 */
export function stopOnSignals(agent: Stoppable, closeFirst?: () => Promise<void>): void {
  if (registry.listener === undefined) {
    registry.listener = onSignal
    // Run first, because a `once` listener that has already fired is no longer counted.
    const emitter: NodeJS.EventEmitter = process
    for (const signal of SIGNALS) emitter.prependListener(signal, onSignal)
  }
  const stop = async (how: StopMode): Promise<void> => {
    if (closeFirst !== undefined) await within(closeFirst(), SERVER_CLOSE_TIMEOUT_MS)
    await within(agent.stop(how), STOP_TIMEOUT_MS)
  }
  const stoppable = { ended: agent.ended, stop }
  registry.agents.add(stoppable)
  const unregister = (): void => {
    registry.agents.delete(stoppable)
    if (registry.agents.size === 0 && !registry.isStopping) removeSignalListeners()
  }
  agent.ended.then(unregister, unregister)
}

function onSignal(signal: Signal): void {
  // A second signal exits immediately.
  if (registry.isStopping) return exitWithSignal(signal)
  // The application has its own listener, so it decides how to stop its agents.
  if (process.listenerCount(signal) > 1 + countSignalExitListeners()) return
  registry.isStopping = true
  const all = Promise.all([...registry.agents].map((agent) => agent.stop('drain')))
  void within(all, SERVER_CLOSE_TIMEOUT_MS + STOP_TIMEOUT_MS).then(() => exitWithSignal(signal))
}

/**
 * Counts the listeners of `signal-exit`, a common transitive dependency. They act only if no other
 * listener exists, so they do not count as the application's. Its versions 3 and 4 keep their
 * counts in these two places.
 */
function countSignalExitListeners(): number {
  const counts: unknown[] = [
    Reflect.get(process, '__signal_exit_emitter__'),
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
  ]
  return counts.reduce<number>((sum, each) => sum + readCount(each), 0)
}

function readCount(value: unknown): number {
  const count = value instanceof Object && 'count' in value ? value.count : 0
  return typeof count === 'number' ? count : 0
}

/** Re-raises the signal with its default action. */
function exitWithSignal(signal: Signal): void {
  removeSignalListeners()
  // The kernel ignores the default action for PID 1, as in a container.
  if (process.pid === 1) process.exit(128 + constants.signals[signal])
  process.kill(process.pid, signal)
}

function removeSignalListeners(): void {
  const { listener } = registry
  if (listener) for (const signal of SIGNALS) process.off(signal, listener)
  registry.listener = undefined
}

function getOrCreateRegistry(): SignalRegistry {
  const existing: unknown = Reflect.get(globalThis, REGISTRY_KEY)
  if (isSignalRegistry(existing)) return existing
  const created: SignalRegistry = { agents: new Set(), isStopping: false, listener: undefined }
  Reflect.set(globalThis, REGISTRY_KEY, created)
  return created
}

function isSignalRegistry(value: unknown): value is SignalRegistry {
  return value instanceof Object && 'agents' in value && value.agents instanceof Set
}
