/** Implements `jest --coverage`. Jest adds its counters in its own module loader, which we bypass. */
import { createRequire } from 'node:module'
import { relative } from 'node:path'
import { root } from '../run.mjs'

/**
 * @typedef {{ instrumentSync(code: string, path: string): string }} Instrumenter
 * @typedef {{ s: Record<string, number>, f: Record<string, number>, b: Record<string, number[]> }}
 *   Counters the counters of one file's statements, functions and branches
 */

const PRODUCT_FILE = /^(src|simulations)\/.*\.ts$/

/** @returns {(code: string, path: string) => string} adds counters to a file of the product */
export function createInstrumenter() {
  /** @type {{ createInstrumenter(options: object): Instrumenter }} */
  const istanbul = createRequire(import.meta.url)('istanbul-lib-instrument')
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
  /** @type {Record<string, Counters> | undefined} */
  const live = Reflect.get(globalThis, '__coverage__')
  const counts = structuredClone(live)
  for (const { s, f, b } of Object.values(live ?? {})) {
    for (const counters of [s, f]) for (const id of Object.keys(counters)) counters[id] = 0
    for (const branches of Object.values(b)) branches.fill(0)
  }
  return counts
}
