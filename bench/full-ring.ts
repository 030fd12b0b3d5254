/**
 * Takes three agents with full stores through an operator's routine, while a client reads and writes.
 * Prints a record after each step. Linux only. bench/README.md describes the method.
 *
 *   node bench/full-ring.ts MIB_PER_NODE [--released CHECKOUT] [--steps join,...]
 *
 * With `--released`, the agents of that built checkout go through the same steps afterwards.
 */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import * as v from 'valibot'
import { freeBasePort } from '../test/harness/ports.ts'
import { Client, sendRequest } from './full-ring/client.ts'
import { Meter } from './full-ring/meter.ts'
import { Ring } from './full-ring/ring.ts'
import { countRows, fillStore, formatKey, MIB, VALUE_BYTES } from './full-ring/rows.ts'
import { FULL_RING_STEPS, printRecord } from './publish/records.ts'
import { createBenchKeyspace } from './requests/keyspace.ts'

const IDLE_MS = 60_000
/** Covers the compactions that follow a ring change, and the next report of each node's load. */
const AFTERMATH_MS = 15_000

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { released: { type: 'string' }, steps: { type: 'string' } },
})
const mibPerNode = Number(positionals[0])
if (!(mibPerNode > 0)) throw new Error('The first argument must be the size per node in MiB.')
const rowCount = Math.ceil((mibPerNode * MIB) / VALUE_BYTES)
const steps = v.parse(
  v.array(v.picklist(FULL_RING_STEPS)),
  values.steps?.split(',') ?? FULL_RING_STEPS,
)

const STEPS: Record<(typeof steps)[number], (ring: Ring, client: Client) => Promise<void>> = {
  idle: () => sleep(IDLE_MS),
  async backup(ring, client) {
    const file = join(ring.folder, 'backup')
    const saved = new AbortController()
    const [output] = await Promise.all([
      ring.run('n1', 'snapshot', 'save', file, '--json').finally(() => saved.abort()),
      client.rewriteRows(saved.signal),
    ])
    v.parse(v.object({ rows: v.literal(rowCount) }), JSON.parse(output))
    await rm(file)
  },
  async restart(ring) {
    for (const name of [...ring.serving]) {
      ring.serving.delete(name)
      await ring.run(name, 'drain', '--check', '--wait', '600')
      await ring.stop(name)
      await ring.start(name)
    }
    await ring.awaitRepair()
  },
  async join(ring) {
    await ring.start('n4')
    await ring.awaitCleanup(4)
    await sleep(AFTERMATH_MS)
  },
  async decommission(ring) {
    ring.serving.delete('n3')
    await ring.run('n1', 'decommission', 'n3', '--wait')
    await ring.awaitCleanup(3)
    await sleep(AFTERMATH_MS)
  },
}

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
await measureBuild('murmur', '.')
if (values.released !== undefined) await measureBuild('released', values.released)

async function measureBuild(system: string, checkout: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-full-ring-'))
  const ring = new Ring(checkout, folder, await freeBasePort())
  const discard = (): void => {
    void ring.processes.kill()
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  }
  process.on('exit', discard)

  await startFullRing(ring)
  const client = new Client(ring, rowCount)
  for (const step of steps) {
    const meter = new Meter(ring)
    await STEPS[step](ring, client)
    const results = { ...(await meter.finish()), ...client.takeResults() }
    const loadMib = (await ring.readHighestLoad()) / MIB
    printRecord('full-ring', { system, mibPerNode, step, ...results, loadMib })
  }
  client.stop()
  await client.readWrittenRows()
  const missingReplicas = await countMissingReplicas(ring)
  printRecord('full-ring-rows', { system, lostRows: client.lostRows.size, missingReplicas })
  discard()
}

/** Every node is a replica of every row, so one store is filled and then copied. */
async function startFullRing(ring: Ring): Promise<void> {
  await Promise.all(ring.names.map((name) => ring.start(name)))
  await createBenchKeyspace(ring)
  await ring.awaitCleanup(3)
  await sendRequest(`${ring.getUrl('n1')}/v1/kv/bench/${formatKey(0)}?level=ALL`, 'PUT', '0')
  await Promise.all(ring.names.map((name) => ring.stop(name)))

  const filled = ring.getRowsDirectory('n1')
  await fillStore(filled, rowCount)
  for (const name of ring.names.slice(1)) {
    rmSync(ring.getRowsDirectory(name), { recursive: true })
    cpSync(filled, ring.getRowsDirectory(name), { recursive: true })
  }
  // Otherwise the agents' first syncs would wait for the copies.
  execFileSync('sync', ['--file-system', filled])
  await Promise.all(ring.names.map((name) => ring.start(name)))
  await ring.awaitRepair()
}

/** Stops the agents. Their stores must hold three replicas of each row. */
async function countMissingReplicas(ring: Ring): Promise<number> {
  const members = [...ring.serving]
  await Promise.all(members.map((name) => ring.stop(name)))
  const counts = await Promise.all(members.map((name) => countRows(ring.getRowsDirectory(name))))
  return counts.reduce((missing, count) => missing - count, 3 * rowCount)
}
