/** Implements `jest --coverage`. Jest adds its counters in its own module loader, which we bypass. */
import { createRequire } from 'node:module'
import { relative } from 'node:path'
import { root } from '../run.ts'

interface Instrumenter {
  instrumentSync(code: string, path: string): string
}

/** the counters of one file's statements, functions and branches */
interface Counters {
  s: Record<string, number>
  f: Record<string, number>
  b: Record<string, number[]>
}

const PRODUCT_FILE = /^(src|simulations)\/.*\.ts$/

/** @returns adds counters to a file of the product */
export function createInstrumenter(): (code: string, path: string) => string {
  const istanbul = createRequire(import.meta.url)('istanbul-lib-instrument') as {
    createInstrumenter(options: object): Instrumenter
  }
  const instrumenter = istanbul.createInstrumenter({
    esModules: true,
    compact: false,
    parserPlugins: ['typescript'],
    generatorOpts: { retainLines: true },
  })
  return (code, path) =>
    PRODUCT_FILE.test(relative(root, path)) ? instrumenter.instrumentSync(code, path) : code
}

/**
 * Returns the counts since the last call. Test files share their modules and Jest adds up their
 * results, so the counters are reset.
 */
export function takeCoverage() {
  const live = Reflect.get(globalThis, '__coverage__') as Record<string, Counters> | undefined
  const counts = structuredClone(live)
  for (const { s, f, b } of Object.values(live ?? {})) {
    for (const counters of [s, f]) for (const id of Object.keys(counters)) counters[id] = 0
    for (const branches of Object.values(b)) branches.fill(0)
  }
  return counts
}
