/**
 * Exits with a one-sentence error if Node is too old. The scripts and the CLI load this file first,
 * so it must use only syntax that old Node versions can parse.
 */
import { readFileSync } from 'node:fs'

const text = readFileSync(new URL('../package.json', import.meta.url), 'utf8')

/** The project's package.json. */
export const manifest =
  /** @type {{ version: string, description: string, exports: Record<string, { default: string, types: string }>, engines: { node: string } }} */ (
    JSON.parse(text)
  )

/**
 * @param {string} version such as `26.15.1`
 * @returns {string | null} an error message, or null if the version is supported
 */
export function checkNodeVersion(version) {
  const wanted = manifest.engines.node.replace('>=', '')
  return toNumber(version) >= toNumber(wanted)
    ? null
    : `Murmuration needs Node ${wanted} or newer, and this is Node ${version}: install a newer one, or a release of Murmuration that brings its own.`
}

/** @param {string} version */
function toNumber(version) {
  const [major = 0, minor = 0] = version.split('.').map((part) => Number.parseInt(part))
  return major * 1000 + minor
}

const problem = checkNodeVersion(process.versions.node)
if (problem !== null) {
  console.error(problem)
  process.exit(1)
}
