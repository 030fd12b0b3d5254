/**
 * Measures `murmur history`, `murmur convergence` and the replay of real pauses. bench/README.md
 * describes the method.
 *
 *   node bench/history.ts pauses [THRESHOLD]      by default 8
 *   node bench/history.ts convergence [AGENTS]    by default 20
 *   node bench/history.ts large [MEMBERS]         by default 1000
 *   node bench/history.ts month [BASELINE]        the dist/murmur.js of another build
 *   node bench/history.ts nights [SEEDS]          by default 1000; or a range, such as 501-1000
 *   node bench/history.ts night
 */
import { join, resolve } from 'node:path'
import { checkPrerequisites } from './datacenters/network.ts'
import { measureNights } from './history/nights.ts'
import { runIsolated } from './isolation.ts'

const DEFAULTS = new Map([
  ['pauses', '8'],
  ['convergence', '20'],
  ['large', '1000'],
  ['month', ''],
  ['nights', '1000'],
  ['night', ''],
])

const [name = '', value = DEFAULTS.get(name) ?? ''] = process.argv.slice(2)
if (name === 'nights') process.exitCode = measureNights(value) ? 0 : 1
else if (name === 'month' || name === 'night' || (DEFAULTS.has(name) && Number(value) > 1)) {
  if (name === 'pauses' || name === 'convergence') checkPrerequisites()
  const cli = join(import.meta.dirname, '../dist/murmur.js')
  const argument = name === 'month' && value !== '' ? resolve(value) : value
  const output = await runIsolated(join(import.meta.dirname, `history/${name}.ts`), [cli, argument])
  if (output === undefined) process.exitCode = 1
  else process.stdout.write(output)
} else {
  console.error(`bench/history.ts ${[...DEFAULTS.keys()].join('|')} [ARGUMENT]`)
  process.exitCode = 2
}
