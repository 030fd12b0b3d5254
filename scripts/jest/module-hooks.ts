/** Adapts how Node finds and reads modules in a process that runs tests. */
import { readFileSync } from 'node:fs'
import { enableCompileCache, registerHooks } from 'node:module'
import { join, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { root } from '../run.ts'
import { createInstrumenter } from './coverage.ts'
import { findEntrySource } from './imports.ts'

const GLOBALS_URL = new URL('globals.ts', import.meta.url).href

let areRegistered = false

/** @param options whether to count the statements that the tests execute */
export function registerModuleHooks({ coverage }: { coverage: boolean }) {
  if (areRegistered) return
  areRegistered = true
  // Without it, each process of each run would strip the types of the whole source again.
  enableCompileCache(join(root, 'node_modules/.cache/murmuration/tests'))
  const transform = coverage ? createInstrumenter() : readSourceOverrides()
  registerHooks({
    resolve(specifier, context, next) {
      if (specifier === '@jest/globals') return next(GLOBALS_URL, context)
      const source = findEntrySource(specifier)
      return next(
        source === undefined ? specifier : pathToFileURL(join(root, source)).href,
        context,
      )
    },
    load(url, context, next) {
      const loaded = next(url, context)
      if (!url.endsWith('.ts')) return loaded
      const path = fileURLToPath(url)
      return { ...loaded, source: shiftSeeds(transform(readFileSync(path, 'utf8'), path), path) }
    },
  })
}

/**
 * Lets a test run other tests against changed source, such as with a planted bug. The variable names
 * a JSON file with the new text by absolute path.
 */
function readSourceOverrides(): (code: string, path: string) => string {
  const file = process.env['TESTS_SOURCE_OVERRIDES']
  const text = file === undefined ? '{}' : readFileSync(file, 'utf8')
  const overrides = JSON.parse(text) as Record<string, string>
  return (code, path) => overrides[path] ?? code
}

/**
 * Adds TESTS_SEED_SHIFT to the seeds of the tests and the simulator. The variable is read at each
 * call, so that test/harness/seed-shift.ts can exempt tests. The product derives its seeds from its
 * inputs, and stays unchanged.
 */
function shiftSeeds(code: string, path: string) {
  if (process.env['TESTS_SEED_SHIFT'] === undefined || path.startsWith(join(root, 'src', sep)))
    return code
  const shifted = '((seed) => Random.from(seed + Number(process.env.TESTS_SEED_SHIFT)))('
  // `Object` returns the function. A leading parenthesis would continue the previous statement.
  return code.replace(/\bRandom\.from\(/g, `Object${shifted}`)
}
