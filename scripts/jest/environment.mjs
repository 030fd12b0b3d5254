/**
 * A Jest environment without a VM context. In a separate context each test file would reload all
 * its imports, which takes longer than most of the tests.
 */
import { ModernFakeTimers } from '@jest/fake-timers'
import { ModuleMocker } from 'jest-mock'
import { syncBuiltinESMExports } from 'node:module'

/** @typedef {ConstructorParameters<typeof ModernFakeTimers>[0]['config']} Project */

export default class Environment {
  /**
   * A dummy, so that Jest does not replace the real console with one that buffers output until the
   * file ends.
   */
  global = {}
  moduleMocker = new ModuleMocker(globalThis)
  fakeTimers = null
  fakeTimersModern

  /** @param {{ readonly projectConfig: Project }} config */
  constructor({ projectConfig }) {
    this.fakeTimersModern = new ModernFakeTimers({ config: projectConfig, global: globalThis })
    this.jest = {
      ...bindMethods(this.moduleMocker),
      ...bindMethods(this.fakeTimersModern),
      useRealTimers: () => this.useRealTimers(),
    }
  }

  setup() {
    // Nothing to prepare.
  }

  /** Restores timers and mocks, because the next test file shares this process. */
  teardown() {
    this.fakeTimersModern.useRealTimers()
    this.moduleMocker.restoreAllMocks()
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

/** @param {object} target */
function bindMethods(target) {
  const all = /** @type {Record<string, (...args: unknown[]) => unknown>} */ (target)
  const names = Object.getOwnPropertyNames(Object.getPrototypeOf(target))
  return Object.fromEntries(names.map((name) => [name, all[name]?.bind(target)]))
}
