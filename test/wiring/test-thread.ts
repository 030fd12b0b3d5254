/**
 * Takes the place of `@jest/globals` in a worker thread that runs the same tests once for each
 * removal. Starting Jest for each would take twenty times as long.
 */
import { setImmediate } from 'node:timers/promises'
import { parentPort } from 'node:worker_threads'
import { ModuleMocker } from 'jest-mock'

export { expect } from 'expect'
export const jest = new ModuleMocker(globalThis)

type TestBody = (...args: unknown[]) => unknown

interface RegisteredTest {
  readonly title: string
  readonly run: () => unknown
  /** The removals whose code the test has executed. No other removal can make it fail. */
  readonly reached: Set<number>
}

const tests: RegisteredTest[] = []
const cleanups: (() => unknown)[] = []
let current: RegisteredTest | undefined
let removed: number | undefined

export function test(title: string, run: () => unknown): void {
  tests.push({ title, run, reached: new Set() })
}

test.each = (rows: readonly unknown[]) => (title: string, run: TestBody) => {
  for (const row of rows) test(title, () => run(...[row].flat()))
}

/** The cleanup runs after the tests of all files. */
export function afterEach(cleanup: () => unknown): void {
  cleanups.push(cleanup)
}

export function isRemoved(index: number): boolean {
  if (removed === undefined) current?.reached.add(index)
  return index === removed
}

/**
 * Answers the index of a removal with the first test that fails, or with undefined. The first
 * message must be undefined, which runs all tests on the unchanged code.
 */
export function serve(): void {
  parentPort?.on('message', (index: number | undefined) => {
    removed = index
    void findFailure().then((failure) => parentPort?.postMessage(failure))
  })
}

async function findFailure(): Promise<string | undefined> {
  const unhandled: unknown[] = []
  process.removeAllListeners('uncaughtException')
  process.on('uncaughtException', (error) => unhandled.push(error))
  for (current of tests.filter(({ reached }) => removed === undefined || reached.has(removed))) {
    try {
      await current.run()
    } catch (error) {
      unhandled.push(error)
    }
    for (const cleanup of cleanups) await cleanup()
    // Node.js reports an unhandled rejection only at the end of the tick.
    await setImmediate()
    if (unhandled.length > 0) return `${current.title}: ${String(unhandled[0])}`
  }
  return undefined
}
