/**
 * Measures requests to real agents, and prints one table row for each figure.
 *
 *   node --import tsx bench/requests.ts [STEP...] [--rounds 3] [--released CHECKOUT]
 *
 * - rates: rows and memory beside etcd. With --released, also beside that built checkout.
 * - locks: uncontended locks beside etcd.
 * - join: the write rate while a node joins.
 * - faults: the write rate with a slow replica, and with a replica down.
 * - six-agents: CPU time per write with six agents, beside three.
 * - counts: requests between nodes and disk syncs, in virtual time.
 */
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { benchLocksAgainstEtcd } from './requests/locks.js'
import { benchRates, benchSixAgents, countInVirtualTime } from './requests/rates.js'
import { checkEtcdPrerequisites } from './requests/etcd.js'
import { benchWritesDuringFaults } from './requests/faults.js'
import { FIGURE_TABLE_HEADER, formatFigureRow, type Figure } from './requests/figure.js'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: 'string', default: '3' }, released: { type: 'string' } },
})
const rounds = Number(values.rounds)
const otherBuild = values.released && resolve(values.released, 'dist/murmur.js')
const steps: Readonly<Record<string, () => Promise<Figure[]>>> = {
  rates: () => benchRates(rounds, otherBuild),
  locks: () => benchLocksAgainstEtcd(rounds),
  join: () => benchWritesDuringFaults(['during a join'], rounds),
  faults: () => benchWritesDuringFaults(['with a slow replica', 'with a replica down'], rounds),
  'six-agents': () => benchSixAgents(rounds),
  counts: countInVirtualTime,
}

const missingTools = await checkEtcdPrerequisites()
if (missingTools !== undefined) {
  console.error(missingTools)
  process.exit(1)
}
console.log(FIGURE_TABLE_HEADER)
for (const step of positionals.length === 0 ? Object.keys(steps) : positionals) {
  const figures = await steps[step]?.()
  if (figures === undefined) throw new RangeError(`there is no step ${step}`)
  for (const figure of figures) console.log(formatFigureRow(figure))
}
