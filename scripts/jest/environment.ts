/**
 * A Jest environment without a VM context. In a separate context each test file would reload all
 * its imports, which takes longer than most of the tests.
 */
import { ModernFakeTimers } from '@jest/fake-timers'
import { ModuleMocker } from 'jest-mock'
import { syncBuiltinESMExports } from 'node:module'

type Project = ConstructorParameters<typeof ModernFakeTimers>[0]['config']

/**
 * Jest's console for the test file that is running. The global methods are replaced only once,
 * because Node keeps the `console.error` with which it printed its first warning.
 */
let fileConsole: Console | undefined
for (const name of ['log', 'info', 'warn', 'error'] as const) {
  const print = console[name]
  console[name] = (...args: unknown[]) =>
    fileConsole ? fileConsole[name](...args) : print(...args)
}

export default class Environment {
  /** A dummy, because Jest would permanently replace the console of this object. */
  global = {}
  moduleMocker = new ModuleMocker(globalThis)
  fakeTimers = null
  fakeTimersModern
  jest
  #console

  constructor(
    { projectConfig }: { readonly projectConfig: Project },
    context: { readonly console: Console },
  ) {
    this.#console = context.console
    this.fakeTimersModern = new ModernFakeTimers({ config: projectConfig, global: globalThis })
    this.jest = {
      ...bindMethods(this.moduleMocker),
      ...bindMethods(this.fakeTimersModern),
      useRealTimers: () => this.useRealTimers(),
    }
  }

  /** Sends console output and process warnings to Jest, which reports them with the test file. */
  setup() {
    fileConsole = this.#console
  }

  /** Restores timers, mocks and the console, because the next test file shares this process. */
  teardown() {
    this.fakeTimersModern.useRealTimers()
    this.moduleMocker.restoreAllMocks()
    fileConsole = undefined
    syncBuiltinESMExports()
  }

  /**
   * Also resets the named imports of Node's modules. A test that syncs them while timers are fake
   * would otherwise leave every later test with a `sleep` that never resolves.
   */
  useRealTimers() {
    this.fakeTimersModern.useRealTimers()
    syncBuiltinESMExports()
  }

  getVmContext() {
    return null
  }
}

function bindMethods(target: object) {
  const all = target as Record<string, (...args: unknown[]) => unknown>
  const names = Object.getOwnPropertyNames(Object.getPrototypeOf(target))
  return Object.fromEntries(names.map((name) => [name, all[name]?.bind(target)]))
}
