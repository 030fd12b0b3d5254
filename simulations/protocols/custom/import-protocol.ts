/** Imports a custom protocol from a module. */
import { spawnSync } from 'node:child_process'
import { errorCodes, errorMessage } from '../../../src/base/text/error-details.ts'
import type { SimulatedProtocol } from '../../../src/base/simulated-protocol.ts'
import { findUserFrame } from './error-location.ts'

const IMPORT_REMEDY =
  'Name an imported file with its own extension, such as ./view.ts, and import types with `import type`'

/** What to do about each code with which Node.js refuses TypeScript. */
const REMEDIES: Readonly<Record<string, string>> = {
  ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX:
    'Node.js only removes types. Replace enums, namespaces and parameter properties: tsc finds them with erasableSyntaxOnly',
  ERR_UNSUPPORTED_NODE_MODULES_TYPE_STRIPPING: 'Copy the file out of node_modules',
  ERR_MODULE_NOT_FOUND: IMPORT_REMEDY,
}

/** @throws {Error} if the module is missing or exports no protocol */
export async function importProtocol(url: string): Promise<SimulatedProtocol> {
  const module: unknown = await import(url).catch((thrown: unknown) => {
    const place = findPlace(thrown, url)
    const remedy = findRemedy(thrown, url)
    if ((place ?? remedy) === undefined) throw thrown
    const problem = `${errorMessage(thrown).replace(/\.$/, '')}${place ? ` ${place}` : ''}`
    throw new Error(remedy === undefined ? problem : `${problem}. ${remedy}`)
  })
  if (isProtocol(module)) return module
  throw new Error('it does not `export function start(node) { ... }`, see docs/scenarios.md')
}

/** The line with which Node.js begins its report of an error, above an excerpt of the source. */
const REPORTED_PLACE = /^(?:file:\/\/|\/|[A-Z]:\\).*:\d+$/m
const REPORT_TIMEOUT_MS = 10_000

function findPlace(thrown: unknown, url: string): string | undefined {
  if (!(thrown instanceof Error)) return undefined
  const known = REPORTED_PLACE.exec(thrown.stack ?? '')?.[0]
  const frame = findUserFrame(thrown)
  if (known !== undefined) return `at ${known}`
  if (frame !== undefined || !(thrown instanceof SyntaxError)) return frame
  // Node.js gives the place of a syntax error in JavaScript only when that ends a process.
  const { stderr } = spawnSync(process.execPath, ['--import', url, '--eval', ''], {
    encoding: 'utf8',
    timeout: REPORT_TIMEOUT_MS,
  })
  const reported = REPORTED_PLACE.exec(stderr)?.[0]
  return reported && `at ${reported}`
}

function findRemedy(thrown: unknown, url: string): string | undefined {
  const isMissing = Reflect.get(Object(thrown), 'url') === url
  if (!/\.m?ts$/.test(url) || isMissing) return undefined
  const [code = ''] = errorCodes(thrown)
  if (code !== '' || !(thrown instanceof SyntaxError)) return REMEDIES[code]
  // These errors have no code. Node.js reads a .ts file as CommonJS if its package.json says so.
  if (/outside a module|token 'export'/.test(thrown.message))
    return 'Give the file the extension .mts'
  return thrown.message.includes('export') ? IMPORT_REMEDY : undefined
}

function isProtocol(value: unknown): value is SimulatedProtocol {
  return (
    typeof value === 'object' && value !== null && typeof Reflect.get(value, 'start') === 'function'
  )
}
