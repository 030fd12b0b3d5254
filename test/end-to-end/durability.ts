/**
 * End-to-end durability test with real agents on loopback. Clients read and write while nodes join,
 * leave, crash and are replaced; then every store is inspected. Exits with 1 if a row is lost,
 * stale or on the wrong node. The test suite runs a smaller version.
 *
 *   node test/end-to-end/durability.ts [--agents 8] [--rows 100000] [--bytes 200] [--clients 6]
 *     [--pause 5] [--rounds 1] [--stream-throughput 2] [--seed 1] [--storage MODULE]
 */
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { ensureBuilt, LiveCluster } from '../harness/live-cluster.ts'
import { stepNames } from '../harness/consistency/topology-steps.ts'
import {
  runConsistencyCheck,
  type ConsistencyReport,
  type StepTiming,
} from '../harness/consistency/consistency-run.ts'

const { values } = parseArgs({
  options: {
    agents: { type: 'string', default: '8' },
    rows: { type: 'string', default: '100000' },
    bytes: { type: 'string', default: '200' },
    clients: { type: 'string', default: '6' },
    pause: { type: 'string', default: '5' },
    rounds: { type: 'string', default: '1' },
    'stream-throughput': { type: 'string', default: '2' },
    seed: { type: 'string', default: '1' },
    storage: { type: 'string' },
  },
})

/** Generous, because one command may move all rows. */
const COMMAND_TIMEOUT_MS = 3_600_000
const MAX_PRINTED_VIOLATIONS = 20

function printStep({ what, seconds }: StepTiming): void {
  console.log(`${seconds.toFixed(1).padStart(7)} s  ${what}`)
}

function printSummary({ counts, refused, wrong }: ConsistencyReport): void {
  for (const [name, count] of Object.entries(counts))
    console.log(`${String(count).padStart(9)}  ${name}`)
  for (const [code, times] of refused) console.log(`${String(times).padStart(9)}  ${code}`)
  for (const each of wrong.slice(0, MAX_PRINTED_VIOLATIONS)) console.log(`WRONG: ${each}`)
  console.log(wrong.length === 0 ? 'Nothing lost, stale or out of place.' : `${wrong.length} wrong`)
}

await ensureBuilt()
const cluster = new LiveCluster(COMMAND_TIMEOUT_MS)
const proof = await runConsistencyCheck(
  cluster,
  {
    agents: Number(values.agents),
    rows: Number(values.rows),
    bytes: Number(values.bytes),
    clients: Number(values.clients),
    pause: Number(values.pause),
    steps: Array.from({ length: Number(values.rounds) }, () => stepNames).flat(),
    seed: Number(values.seed),
    flags: ['--stream-throughput', values['stream-throughput']],
    ...(values.storage !== undefined && { engine: resolve(values.storage) }),
  },
  printStep,
).finally(() => cluster.close())
printSummary(proof)
process.exitCode = proof.wrong.length === 0 ? 0 : 1
