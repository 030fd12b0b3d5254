/** Finds the package's entry points and their examples by reading `exports` in package.json. */
import { readFileSync } from 'node:fs'
import * as v from 'valibot'

const Manifest = v.object({ exports: v.record(v.string(), v.object({ types: v.string() })) })
const { exports } = v.parse(Manifest, JSON.parse(readFileSync('package.json', 'utf8')))

/** Every key of `exports`, such as `.` and `./ring`. */
export const SUBPATHS: readonly string[] = Object.keys(exports)

/** The declaration file of every entry point. */
export const DECLARATION_FILES: readonly string[] = Object.values(exports).map(({ types }) => types)

export function getExamplePath(subpath: string): string {
  return `examples/entry-points/${subpath === '.' ? 'root' : subpath.slice('./'.length)}.ts`
}

/** What each example prints. An example that is not listed must print something. */
const EXPECTED_OUTPUT: Readonly<Record<string, RegExp>> = {
  '.': /^holding the lock with fencing token \d+\n$/,
  './client': /^ada is up\n$/,
  './socket.io': /^the other server says: hello\n$/,
  './gossip': /^bob joined\nbob is now a cache\nmembers: ada, bob\nbob left\n$/,
  './ring': /^2\d\d of 1000 keys move, to d\n$/,
  './simulate': /^(\{.+\} \d+\.\d ms, [\d.]+ hops\n){4}$/,
  './storage': /^fruit\/apple = green\nfruit\/cherry = red\n$/,
  './store': /^colour = blue\n$/,
  './data-plane': /^colour = blue\n$/,
  './testing': /pass [1-9]\d*\n. fail 0\n/,
  './core': /^ada found bob, and bob found ada\n$/,
}

export function getExpectedOutput(subpath: string): RegExp {
  return EXPECTED_OUTPUT[subpath] ?? /\S/
}
