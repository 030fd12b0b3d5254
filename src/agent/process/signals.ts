/**
 * Stops embedded agents on Ctrl-C, SIGTERM or SIGHUP before the process exits. They release their
 * locks, so other agents need not wait for the failure detector. A signal that the application
 * listens to is left to it, because its own shutdown may still need the agent. It is warned of that.
 */
import { constants } from 'node:os'
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import type { Millis } from '../../base/machine.ts'
import type { StopMode } from '../api/sources.ts'
import { within } from '../system/deferred.ts'
import { EXIT_TIMEOUT_MS, SERVER_CLOSE_TIMEOUT_MS } from './stop-timeouts.ts'

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
type Signal = (typeof SIGNALS)[number]

type Warn = (cause: string, text: string) => void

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
/** The running agents that have not yet warned of a listener of the application. */
const unwarned = new Set<Warn>()

/**
 * Stops the agent on the first signal. The listeners stay installed while any agent runs.
 * @param closeFirst awaited before the agent stops
 */
export function stopOnSignals(
  agent: Stoppable,
  warn: Warn,
  closeFirst?: () => Promise<void>,
): void {
  if (registry.listener === undefined) {
    registry.listener = onSignal
    // Run first, because a `once` listener that has already fired is no longer counted.
    const emitter: NodeJS.EventEmitter = process
    for (const signal of SIGNALS) emitter.prependListener(signal, onSignal)
  }
  const stopInOrder = async (how: StopMode): Promise<void> => {
    if (closeFirst !== undefined && !(await isDoneWithin(closeFirst(), SERVER_CLOSE_TIMEOUT_MS)))
      warn('server timeout', SERVER_TIMEOUT_WARNING)
    await agent.stop(how)
  }
  const stop = async (how: StopMode): Promise<void> => {
    if (!(await isDoneWithin(stopInOrder(how), EXIT_TIMEOUT_MS)))
      warn('exit timeout', EXIT_TIMEOUT_WARNING)
    // Node prints a process warning only after the current tick.
    await yieldToEventLoop()
  }
  const stoppable = { ended: agent.ended, stop }
  registry.agents.add(stoppable)
  if (unwarned.size === 0) process.on('newListener', checkListenersSoon)
  unwarned.add(warn)
  checkListenersSoon()
  const unregister = (): void => {
    unwarned.delete(warn)
    if (unwarned.size === 0) process.off('newListener', checkListenersSoon)
    registry.agents.delete(stoppable)
    if (registry.agents.size === 0 && !registry.isStopping) removeSignalListeners()
  }
  agent.ended.then(unregister, unregister)
}

const SERVER_TIMEOUT_WARNING = `The HTTP server has not finished its requests ${SERVER_CLOSE_TIMEOUT_MS / 1000} s after the signal, so the agent stops without waiting for them.`
const EXIT_TIMEOUT_WARNING = `The agent has not stopped ${EXIT_TIMEOUT_MS / 1000} s after the signal, so the process exits without waiting for it.`

async function isDoneWithin(work: Promise<void>, timeoutMs: Millis): Promise<boolean> {
  return (
    (await within(
      work.then(() => true),
      timeoutMs,
    )) === true
  )
}

/** Warns if the application listens to a stop signal. Deferred, because Node announces a listener before it counts it. */
function checkListenersSoon(): void {
  queueMicrotask(() => {
    // SIGHUP is not checked, because a listener to it usually reloads files.
    const signal = (['SIGTERM', 'SIGINT'] as const).find(hasApplicationListener)
    if (signal === undefined) return
    for (const warn of unwarned) warn('signal listener', describeListener(signal))
    unwarned.clear()
    process.off('newListener', checkListenersSoon)
  })
}

function describeListener(signal: Signal): string {
  return (
    `This process has its own listener for ${signal}, so the agent does not stop on that signal, and does not hand over its locks and shards. ` +
    "In that listener, finish your requests and then call `await agent.stop('drain')`. " +
    'To confirm that you do, pass `{ signals: false }` as the second argument of `runAgent`.'
  )
}

function onSignal(signal: Signal): void {
  // A second signal exits immediately.
  if (registry.isStopping) return exitWithSignal(signal)
  // The application has its own listener, so it decides how to stop its agents.
  if (hasApplicationListener(signal)) return
  registry.isStopping = true
  const all = Promise.all([...registry.agents].map((agent) => agent.stop('drain')))
  void all.then(() => exitWithSignal(signal))
}

function hasApplicationListener(signal: Signal): boolean {
  return process.listenerCount(signal) > 1 + countSignalExitListeners()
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
