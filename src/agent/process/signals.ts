/**
 * Stops embedded agents on Ctrl-C, SIGTERM or SIGHUP before the process exits. They release their
 * locks, so other agents need not wait for the failure detector. Does nothing if the application
 * handles the signal itself.
 */
import { constants } from 'node:os'
import type { Millis } from '../../base/machine.js'
import type { StopHow } from '../api/sources.js'
import { within } from '../system/deferred.js'

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
type Signal = (typeof SIGNALS)[number]

/** Covers one second for work under locks to finish, and the handover of the agent's vote. */
const PATIENCE: Millis = 6000
/**
 * Time for the application's last requests, before the agent stops. Supervisors usually wait at
 * least 30 s.
 */
const CLOSING: Millis = 10_000

interface Stoppable {
  readonly ended: Promise<void>
  stop(how: StopHow): Promise<void>
}

/**
 * Process-wide state, shared by all installed copies of this library, so that only one of them
 * handles signals.
 */
interface Running {
  /** Bounded by the agents that the application starts. */
  readonly agents: Set<Stoppable>
  isStopping: boolean
  /** The installed signal listener, if any. */
  listener: ((signal: Signal) => void) | undefined
}

const RUNNING = Symbol.for('murmuration: running agents')
const running = runningHere()

/**
 * Stops the agent on the first signal. The listeners stay installed while any agent runs.
 * @param closeFirst awaited before the agent stops
 */
export function handOverAtSignals(agent: Stoppable, closeFirst?: () => Promise<void>): void {
  if (running.listener === undefined) {
    running.listener = onSignal
    // Run first, because a `once` listener that has already fired is no longer counted.
    const emitter: NodeJS.EventEmitter = process
    for (const signal of SIGNALS) emitter.prependListener(signal, onSignal)
  }
  const stop = async (how: StopHow): Promise<void> => {
    if (closeFirst !== undefined) await within(closeFirst(), CLOSING)
    await within(agent.stop(how), PATIENCE)
  }
  const stoppable = { ended: agent.ended, stop }
  running.agents.add(stoppable)
  const forget = (): void => {
    running.agents.delete(stoppable)
    if (running.agents.size === 0 && !running.isStopping) release()
  }
  agent.ended.then(forget, forget)
}

function onSignal(signal: Signal): void {
  // A second signal exits immediately.
  if (running.isStopping) return end(signal)
  // The application has its own listener, so it decides how to stop its agents.
  if (process.listenerCount(signal) > 1 + bystanders()) return
  running.isStopping = true
  const all = Promise.all([...running.agents].map((agent) => agent.stop('drain')))
  void within(all, CLOSING + PATIENCE).then(() => end(signal))
}

/**
 * Counts the listeners of `signal-exit`, a common transitive dependency. They act only if no other
 * listener exists, so they do not count as the application's. Its versions 3 and 4 keep their
 * counts in these two places.
 */
function bystanders(): number {
  const counts: unknown[] = [
    Reflect.get(process, '__signal_exit_emitter__'),
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
  ]
  return counts.reduce<number>((sum, each) => sum + countIn(each), 0)
}

function countIn(value: unknown): number {
  const count = value instanceof Object && 'count' in value ? value.count : 0
  return typeof count === 'number' ? count : 0
}

/** Re-raises the signal with its default action. */
function end(signal: Signal): void {
  release()
  // The kernel ignores the default action for PID 1, as in a container.
  if (process.pid === 1) process.exit(128 + constants.signals[signal])
  process.kill(process.pid, signal)
}

function release(): void {
  const { listener } = running
  if (listener) for (const signal of SIGNALS) process.off(signal, listener)
  running.listener = undefined
}

function runningHere(): Running {
  const held: unknown = Reflect.get(globalThis, RUNNING)
  if (isRunning(held)) return held
  const made: Running = { agents: new Set(), isStopping: false, listener: undefined }
  Reflect.set(globalThis, RUNNING, made)
  return made
}

function isRunning(value: unknown): value is Running {
  return value instanceof Object && 'agents' in value && value.agents instanceof Set
}
