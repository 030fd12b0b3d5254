/**
 * Request benchmarks: an empty request against a bare HTTP server; rows, value registers and locks
 * against etcd; import time; the cost of many held locks; and handover time for locks and shards.
 * Prints each figure with its target, or all figures as one line with --json.
 *
 *   node --import tsx bench/requests.ts [empty] [rows] [imports] [locks] [keys] [many] [hand-over]
 *     [sharing] [--rounds 5] [--json]
 */
import { parseArgs } from 'node:util'
import { buildCommand } from '../test/cli/live-cluster.js'
import { besideEtcd } from './requests/beside-etcd.js'
import { etcdLacks } from './requests/etcd.js'
import type { Figure } from './requests/figure.js'
import { handOvers } from './requests/hand-over.js'
import { imports } from './requests/imports.js'
import { keysBesideEtcd } from './requests/keys.js'
import { emptyRequests, rowsBesideEtcd } from './requests/load.js'
import { manyLocks } from './requests/many.js'
import { figureLine } from './requests/report.js'
import { share, sharing } from './requests/sharing.js'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '5' },
    json: { type: 'boolean', default: false },
    sharer: { type: 'boolean', default: false },
  },
})
const rounds = Number(values.rounds)
const steps: Readonly<Record<string, () => Promise<Figure[]>>> = {
  empty: () => emptyRequests(rounds),
  rows: () => rowsBesideEtcd(rounds),
  imports: () => imports(Math.min(rounds, 3)),
  locks: () => besideEtcd(rounds),
  keys: () => keysBesideEtcd(rounds),
  many: () => manyLocks(),
  'hand-over': () => handOvers(),
  sharing: () => sharing(rounds),
}

async function main(): Promise<void> {
  const wanted = positionals.length === 0 ? Object.keys(steps) : positionals
  const lacks = wanted.some((step) => ['empty', 'rows', 'locks', 'keys'].includes(step))
    ? await etcdLacks()
    : undefined
  if (lacks !== undefined) {
    console.error(lacks)
    process.exitCode = 1
    return
  }
  await buildCommand()
  const figures: Figure[] = []
  for (const step of wanted) {
    const made = await steps[step]?.()
    if (made === undefined) throw new RangeError(`there is no step ${step}`)
    for (const figure of made) console.error(figureLine(figure))
    figures.push(...made)
  }
  if (values.json) console.log(JSON.stringify({ figures }))
}

const [dataDir = '', seed = '', expect = ''] = positionals
if (values.sharer) await share(dataDir, seed, Number(expect))
else await main()
