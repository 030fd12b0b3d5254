/**
 * Runs one sequence of procedures inside the lab's namespaces, beginning with three agents in dc1.
 * Each command of a procedure must occur in the manual, so that the two cannot drift apart.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertDefined } from '../../src/base/assert.ts'
import { LabCluster, listAgents, request, tryLock, waitFor, waitUntilDown } from './cluster.ts'
import { findLostRows, importRows, writeAtRate, type Row } from './load.ts'
import { createNetwork, cutLink, restoreLink } from './network.ts'

const TIE_BREAKER = 'c1'
const SECOND_DATACENTER = listAgents(2)
const [sequence = '', cli = ''] = process.argv.slice(2)
const manual = readFileSync(new URL('../../docs/datacenters.md', import.meta.url), 'utf8')
const cluster = new LabCluster(cli)
const acknowledged: Row[] = []
let failedWrites = 0

const SEQUENCES: Record<string, readonly (() => Promise<void>)[]> = {
  retire: [addDatacenter, retireDatacenter],
  'tie-breaker': [addDatacenter, addTieBreaker, loseDatacenter, decommissionTieBreaker],
  'lose-quorum': [addDatacenter, loseDatacenter],
}

createNetwork(3)
await cluster.start(listAgents(1))
await cluster.run('a1', 'keyspace create shop --replication dc1=3,dc2=0 --wait')
acknowledged.push(...(await importRows('a1', 'LOCAL_QUORUM', 2000, 1000)))
for (const procedure of assertDefined(SEQUENCES[sequence], `the sequence ${sequence}`))
  await runUnderLoad(procedure)
process.exit(0)

/** Runs a procedure while dc1 takes writes, then reads every row that was ever acknowledged. */
async function runUnderLoad(procedure: () => Promise<void>): Promise<void> {
  const { name } = procedure
  const startedAt = performance.now()
  const failedBefore = failedWrites
  await writeDuring('a2', 'LOCAL_QUORUM', procedure)
  await cluster.waitUntilSettled()
  assert.deepEqual(await findLostRows('a3', 'EACH_QUORUM', acknowledged), [], name)
  const seconds = Math.round((performance.now() - startedAt) / 1000)
  const counts = `${acknowledged.length} rows read, ${failedWrites - failedBefore} writes failed`
  console.error(`${sequence}, ${name}: ${seconds} s, ${counts}`)
}

async function writeDuring(
  agent: string,
  level: string,
  action: () => Promise<unknown>,
): Promise<void> {
  const stop = new AbortController()
  const writing = writeAtRate({ agent, level, writesPerSecond: 10, valueBytes: 200 }, stop.signal)
  await action().finally(() => stop.abort())
  const results = await writing
  assert(results.acknowledged.length > 0, `no write at ${level} through ${agent} succeeded`)
  acknowledged.push(...results.acknowledged)
  failedWrites += results.errors.length
}

async function runFromManual(command: string, node = ''): Promise<void> {
  assert(manual.includes(`murmur ${command}`), `the manual lacks: murmur ${command}`)
  await cluster.run('a1', command.replace('NODE', node))
}

async function addDatacenter(): Promise<void> {
  await cluster.start(SECOND_DATACENTER)
  await runFromManual('keyspace alter shop --replication dc1=3,dc2=3 --wait')
  assert.deepEqual(await findLostRows('b1', 'LOCAL_QUORUM', acknowledged), [])
}

/** Checks that dc2 and the tie-breaker together grant locks, and that the latter has no rows. */
async function addTieBreaker(): Promise<void> {
  assert(manual.includes('--dc dc3 --tokens 0'))
  await cluster.start([TIE_BREAKER], ['--tokens', '0'])
  await waitFor('the tie-breaker is a lock voter', async () =>
    (await request('b1', 'GET', '/v1/locks/probe')).text.includes(`"${TIE_BREAKER}"`),
  )
  await cluster.waitUntilSettled()
  cutLink(1)
  await writeDuring('b1', 'LOCAL_QUORUM', async () => {
    await waitFor('dc2 gets a lock', () => tryLock('b1', 'without-dc1', 5000))
    await cluster.run('b1', 'config set app.mode without-dc1 --wait')
  })
  restoreLink(1)
  await cluster.waitUntilSettled()
  const replicas = await request(TIE_BREAKER, 'GET', `/v1/kv/shop/${acknowledged[0]?.[0]}/replicas`)
  assert.equal(replicas.status, 200)
  assert(!replicas.text.includes(`"${TIE_BREAKER}"`))
}

/** Begins just after a cut, when some acknowledged rows are only in the retiring datacenter. */
async function retireDatacenter(): Promise<void> {
  cutLink(2)
  await writeDuring('b1', 'LOCAL_QUORUM', () => sleep(10_000))
  restoreLink(2)
  await runFromManual('keyspace alter shop --replication dc1=3,dc2=0 --wait')
  await decommission(SECOND_DATACENTER)
}

function decommissionTieBreaker(): Promise<void> {
  return decommission([TIE_BREAKER])
}

async function decommission(agents: readonly string[]): Promise<void> {
  for (const agent of agents) await runFromManual('decommission NODE --wait', agent)
  await waitFor('the decommissioned agents have exited', () =>
    Promise.resolve(agents.every((agent) => !cluster.running.includes(agent))),
  )
}

/** The lost datacenter writes at EACH_QUORUM until it fails, because only that must survive. */
async function loseDatacenter(): Promise<void> {
  await writeDuring('b1', 'EACH_QUORUM', async () => {
    await sleep(5000)
    cutLink(2)
    await cluster.kill(SECOND_DATACENTER)
  })
  await waitUntilDown('a1', SECOND_DATACENTER)
  await runFromManual('datacenter remove dc2 --dry-run')
  await runFromManual('datacenter remove dc2 --accept-data-loss --wait')
  await waitFor('dc1 gets a lock', () => tryLock('a1', 'without-dc2', 5000))
  restoreLink(2)
}
