/**
 * Idle mode: while the process of `murmur agent` has little to do, V8 only interprets its code and
 * keeps the heap compact. V8's compilers would add a third to the agent's own memory, and an idle
 * agent gains nothing from them. An embedded agent never changes the options of its host process.
 */
import type { Millis } from '../../base/machine.js'
import type { Scope } from '../system/scope.js'

export const LOAD_CHECK_INTERVAL_MS: Millis = 1000
/** A tenth of a core. */
export const MAX_IDLE_CPU_MS: Millis = LOAD_CHECK_INTERVAL_MS / 10
/** One busy interval is not enough, because a start or a single plan causes one. */
const MIN_BUSY_INTERVALS = 2
/**
 * Fifty nodes with default settings. Planning blocks the event loop, and with it the load check. It
 * is several times slower in idle mode, which only a small ring can afford.
 */
export const MAX_IDLE_TOKENS = 800
const COMPILER_OPTION = /(^|\s)--(no[-_]?)?(opt|turbo|sparkplug|maglev|jitless|lite|interrupt)/
/**
 * Node 20 optimizes a function after it has executed a few times this much bytecode. With the
 * default of 66 KiB, the many small functions of a request take tens of thousands of requests to get
 * there. Later versions count calls instead, and reject the option.
 */
const NODE_20_INTERRUPT_BUDGET_BYTES = 12 * 1024

/** Enters or leaves idle mode, unless the operator has configured V8's compilers. */
export async function setIdleMode(isIdle: boolean): Promise<void> {
  const nodeOptions = [...process.execArgv, process.env['NODE_OPTIONS']].join(' ')
  if (COMPILER_OPTION.test(nodeOptions)) return
  const { setFlagsFromString } = await import('node:v8')
  const setFlag = (name: string, isOn: boolean): void =>
    setFlagsFromString(`--${isOn ? '' : 'no-'}${name}`)
  // Code that Maglev compiles while `opt` is off would never be optimized further.
  const hasMaglev = Reflect.get(process.config.variables, 'v8_enable_maglev') === 1
  for (const compiler of ['opt', 'sparkplug', ...(hasMaglev ? ['maglev'] : [])])
    setFlag(compiler, !isIdle)
  setFlag('optimize-for-size', isIdle)
  if (!isIdle && process.versions.node.startsWith('20.'))
    setFlagsFromString(`--interrupt-budget=${NODE_20_INTERRUPT_BUDGET_BYTES}`)
}

/** Resolves once the process is busy, the ring is large, or the scope closes. */
export async function waitForLoad(
  scope: Scope,
  countTokens: () => number,
  getCpuTime = readCpuTime,
): Promise<void> {
  let busyIntervals = 0
  while (busyIntervals < MIN_BUSY_INTERVALS && countTokens() <= MAX_IDLE_TOKENS) {
    const before = getCpuTime()
    if (!(await scope.sleep(LOAD_CHECK_INTERVAL_MS))) return
    busyIntervals = getCpuTime() - before > MAX_IDLE_CPU_MS ? busyIntervals + 1 : 0
  }
}

function readCpuTime(): Millis {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}
