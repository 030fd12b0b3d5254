/**
 * Exits with a one-sentence error if Node is too old. The scripts and the CLI load this file first,
 * so it must use only syntax that old Node versions can parse.
 */
import { readFileSync } from 'node:fs'

const text = readFileSync(new URL('../package.json', import.meta.url), 'utf8')

/** The project's package.json. */
export const manifest =
  /** @type {{ version: string, description: string, engines: { node: string } }} */ (
    JSON.parse(text)
  )

/**
 * @param {string} version such as `20.19.0`
 * @returns {string | null} an error message, or null if the version is supported
 */
export function checkNodeVersion(version) {
  // Only the lowest version counts. `engines` also excludes those that cannot `require` the library.
  const wanted = manifest.engines.node.replace(/^\D+| .*/g, '')
  const [major = 0, minor = 0] = version.split('.').map(Number)
  const [wantedMajor = 0, wantedMinor = 0] = wanted.split('.').map(Number)
  const enough = major > wantedMajor || (major === wantedMajor && minor >= wantedMinor)
  return enough
    ? null
    : `Murmuration needs Node ${wanted} or newer, and this is Node ${version}: install a newer one, or a release of Murmuration that brings its own.`
}

const problem = checkNodeVersion(process.versions.node)
if (problem !== null) {
  console.error(problem)
  process.exit(1)
}
