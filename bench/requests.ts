/**
 * Compares three real agents with three members of etcd.
 *
 *   node bench/requests.ts rates|locks [--rounds 3] [--released CHECKOUT]
 *
 * - rates: reads, writes and memory. With --released, also those of that built checkout.
 *   Then the reads of this build's Node.js client.
 * - locks: uncontended locks.
 */
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { checkEtcdPrerequisites } from './requests/etcd.ts'
import { compareLocks } from './requests/locks.ts'
import { compareRates } from './requests/rates.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: 'string', default: '3' }, released: { type: 'string' } },
})
const rounds = Number(values.rounds)
const otherBuild = values.released && resolve(values.released, 'dist/murmur.js')

const missingTools = await checkEtcdPrerequisites()
if (missingTools !== undefined) {
  console.error(missingTools)
  process.exit(1)
}
if (positionals.join() === 'rates') await compareRates(rounds, otherBuild)
else if (positionals.join() === 'locks') await compareLocks(rounds)
else {
  console.error('usage: bench/requests.ts rates|locks [--rounds N] [--released CHECKOUT]')
  process.exitCode = 2
}
