/**
 * Follows the procedures of docs/datacenters.md with real agents under load, and exits with 1 if a
 * command fails or an acknowledged row is lost. It needs Linux, root, and Debian's iproute2,
 * vde-switch and vde-wirefilter.
 *
 *   npm run soak -- datacenters
 *   node bench/datacenters/procedures.ts [retire] [tie-breaker] [lose-quorum]
 */
import { join } from 'node:path'
import { runIsolated } from '../isolation.ts'
import { checkPrerequisites } from './network.ts'

const SEQUENCES = ['retire', 'tie-breaker', 'lose-quorum']
const selected = process.argv.length > 2 ? process.argv.slice(2) : SEQUENCES
const unknown = selected.find((name) => !SEQUENCES.includes(name))
if (unknown !== undefined) {
  console.error(`${unknown} is not one of ${SEQUENCES.join(', ')}.`)
  process.exit(2)
}
checkPrerequisites()

const cli = join(import.meta.dirname, '../../dist/murmur.js')
for (const name of selected) {
  const output = await runIsolated(join(import.meta.dirname, 'run-procedures.ts'), [name, cli])
  console.log(`${name}: ${output === undefined ? 'FAILED' : 'no acknowledged row was lost'}`)
  if (output === undefined) process.exitCode = 1
}
