/**
 * `npm run test:nodes -- [VERSION...]`: runs the quick tests on other Node versions, by default 22,
 * 24 and 26. Each is installed from npm into a cache folder. `npm test` uses only the current Node.
 */
import './node-version.mjs'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { build } from './build.mjs'
import { install } from './install.mjs'
import { root } from './run.mjs'

/** Excludes tests that start a cluster, run long simulations or need other programs. */
const QUICK_TESTS =
  'test/(base|ring|gossip|cluster|agent/(agent|disk/(store|data)|net/streams|api/api))'

install()
if (!(await build({ library: true }))) process.exit(1)
const requestedVersions = process.argv.slice(2)
const results = (requestedVersions.length > 0 ? requestedVersions : ['22', '24', '26']).map(
  (version) => {
    const node = ensureNode(version)
    if (node === null) return { version, verdict: 'not available for this platform' }
    const jest = ['node_modules/jest/bin/jest.js', QUICK_TESTS]
    const { status } = spawnSync(node, jest, { cwd: root, stdio: 'inherit' })
    return { version, verdict: status === 0 ? 'passed' : 'FAILED' }
  },
)
for (const { version, verdict } of results) console.log(`Node ${version}: ${verdict}`)
process.exitCode = results.every(({ verdict }) => verdict === 'passed') ? 0 : 1

/**
 * @param {string} version such as 24
 * @returns {string | null} the path of the executable, or null if it cannot be installed
 */
function ensureNode(version) {
  const name = `node-${process.platform}-${process.arch}`
  const cache = process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache')
  const folder = join(cache, 'murmuration', `node-${version}`)
  const program = join(folder, 'node_modules', name, 'bin/node')
  if (existsSync(program)) return program
  mkdirSync(folder, { recursive: true })
  spawnSync('npm', ['install', '--prefix', folder, `${name}@${version}`], { stdio: 'inherit' })
  return existsSync(program) ? program : null
}
