/**
 * Runs jest-circus on modules loaded by Node itself, so that each module is loaded once per
 * process.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { hash } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { constants, getPriority, setPriority } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as fc from 'fast-check'
import { root } from '../run.ts'
import { takeCoverage } from './coverage.ts'
import { startCpuTimer } from './cpu-time.ts'
import type Environment from './environment.ts'
import { setGlobals, type Globals } from './globals.ts'
import { registerModuleHooks } from './module-hooks.ts'
import { isBackgroundFile } from './sequencer.ts'

// Property tests draw the same values in every run, so that a commit passes or fails reproducibly.
// The soak passes its own seed.
fc.configureGlobal({ seed: Number(process.env['TESTS_PROPERTY_SEED'] ?? 1) })

type Framework = (
  config: { collectCoverage: boolean },
  project: unknown,
  environment: Environment,
  runtime: object,
  path: string,
  ...more: unknown[]
) => Promise<object>

const load = createRequire(import.meta.url)
const { default: circus } = load('jest-circus/runner') as { default: Framework }

const hooks = load('node:async_hooks') as object
/** A full descriptor is needed, because the property is a getter. */
const originalDescriptor = {
  value: AsyncLocalStorage,
  configurable: true,
  enumerable: true,
  writable: true,
}

/**
 * Replaces the AsyncLocalStorage in which Jest tracks the current test. Tests run sequentially, so
 * a variable is enough. Jest creates one storage per test file and Node calls all of them for every
 * promise: after fifty files, an `await` was a hundred times slower.
 */
class SequentialContextStorage {
  #store: unknown

  getStore() {
    return this.#store
  }

  async run(store: unknown, work: () => Promise<unknown>) {
    const before = this.#store
    this.#store = store
    try {
      return await work()
    } finally {
      this.#store = before
    }
  }
}

/**
 * Fails a test file that has been started before. If a worker process crashes, Jest runs its file
 * again up to three times, and reports only the last result.
 */
function rejectRetry(path: string) {
  const marker = join(process.env['TESTS_STARTED'] ?? '', hash('sha1', path))
  if (existsSync(marker)) throw new Error('The worker process crashed while it ran this file.')
  writeFileSync(marker, '')
}

/**
 * Lowers the priority of a worker, and of the threads that it starts from now on. That cannot be
 * undone without privileges, so Jest's own process, which has no parent to send to, keeps its priority.
 */
function yieldToOtherWorkers() {
  if (process.send === undefined) return
  setPriority(Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL))
}

export default async function run(...args: Parameters<Framework>) {
  const [config, , environment, runtime, path] = args
  rejectRetry(path)
  if (isBackgroundFile(path, root)) yieldToOtherWorkers()
  registerModuleHooks({ coverage: config.collectCoverage })
  const getCpuSeconds = startCpuTimer(path)
  const nativeLoader = {
    /**
     * @param module a Jest module that holds one test file's state, and so is reloaded for
     *   each file
     */
    requireInternalModule: (module: string) => {
      Reflect.deleteProperty(load.cache, module)
      // Drop the event handlers of the previous test file.
      Reflect.deleteProperty(globalThis, Symbol.for('EVENT_HANDLERS'))
      Object.defineProperty(hooks, 'AsyncLocalStorage', {
        ...originalDescriptor,
        value: SequentialContextStorage,
      })
      try {
        return load(module) as unknown
      } finally {
        Object.defineProperty(hooks, 'AsyncLocalStorage', originalDescriptor)
      }
    },
    requireModule: load,
    unstable_shouldLoadAsEsm: () => true,
    unstable_importModule: () => import(pathToFileURL(path).href),
    getAllCoverageInfoCopy: takeCoverage,
    setGlobalsForRuntime: (globals: Globals) => setGlobals({ ...globals, jest: environment.jest }),
  }
  Object.assign(runtime, nativeLoader)
  const result = await circus(...args)
  return Object.assign(result, { cpuSeconds: getCpuSeconds() })
}
