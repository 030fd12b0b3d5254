/**
 * The experiments of the datacenter benchmark. Each starts its own cluster, with three agents and
 * three replicas per datacenter, and uses only interfaces that the released builds have too.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { quantile } from '../requests/figure.js'
import { median } from '../statistics.js'
import {
  listAgents,
  measureUntil,
  request,
  tryLock,
  waitFor,
  waitUntilDown,
  type LabCluster,
} from './cluster.js'
import { findLostRows, importRows, writeAtRate, type Row } from './load.js'
import { createNetwork, cutLink, readLinkBytes, restoreLink } from './network.js'

/** One row of the report. */
export const LabFigure = v.object({
  label: v.string(),
  /** Null if the awaited event never happened. */
  value: v.nullable(v.number()),
  /** The target, as inclusive bounds. */
  min: v.exactOptional(v.number()),
  max: v.exactOptional(v.number()),
  /** The raw measurements behind the value. */
  detail: v.string(),
})
export type LabFigure = v.InferOutput<typeof LabFigure>

export const EXPERIMENTS: Record<string, (cluster: LabCluster) => Promise<LabFigure[]>> = {
  failover: measureFailover,
  'local-quorum': measureLocalQuorumDuringCut,
  'write-bytes': measureWriteBytes,
  'add-datacenter': measureAddingDatacenter,
  hints: measureHintReplay,
}

const FAILOVER_TIMEOUT_MS = 30_000
const LOAD_PHASE_MS = 15_000
const HINT_REPLAY_TIMEOUT_MS = 30_000
const REPLICAS_PER_DATACENTER = 3

/** Adds the datacenters one after the other, as a cluster grows in practice. */
async function startDatacenters(
  cluster: LabCluster,
  count: number,
  replication?: string,
): Promise<void> {
  createNetwork(count)
  for (let datacenter = 1; datacenter <= count; datacenter++)
    await cluster.start(listAgents(datacenter))
  if (replication !== undefined)
    await cluster.run('a1', `keyspace create shop --replication ${replication} --wait`)
}

/**
 * Loses each of three datacenters in turn. The link is cut before the agents are killed, so that no
 * closed connection reveals the loss.
 */
async function measureFailover(cluster: LabCluster): Promise<LabFigure[]> {
  await startDatacenters(cluster, 3)
  const outages: { locksMs: number; ringMs: number }[] = []
  for (const lost of [1, 2, 3]) {
    const survivor = lost === 1 ? 'b1' : 'a1'
    // A lock voter does not vote for some seconds after a restart.
    await waitFor('all lock voters respond', () => doAllLockVotersRespond(survivor))
    cutLink(lost)
    await cluster.kill(listAgents(lost))
    const [locksMs, ringMs] = await Promise.all([
      measureUntil(() => tryLock(survivor, `without-dc${lost}`, 5000), FAILOVER_TIMEOUT_MS),
      measureRingChange(survivor, `without-dc${lost}`),
    ])
    outages.push({ locksMs, ringMs })
    restoreLink(lost)
    if (lost < 3) await cluster.start(listAgents(lost))
  }
  const worstMs = Math.max(...outages.flatMap(({ locksMs, ringMs }) => [locksMs, ringMs]))
  const format = (ms: number): string => (ms === Infinity ? 'never' : `${(ms / 1000).toFixed(1)} s`)
  const details = outages.map(
    ({ locksMs, ringMs }, i) => `dc${i + 1}: lock ${format(locksMs)}, ring ${format(ringMs)}`,
  )
  return [
    {
      label: 'Seconds until locks and ring changes work after the loss of one of three datacenters',
      value: worstMs === Infinity ? null : worstMs / 1000,
      max: 15,
      detail: details.join('; '),
    },
  ]
}

async function doAllLockVotersRespond(agent: string): Promise<boolean> {
  const LockResponse = v.object({ voters: v.array(v.object({ answers: v.boolean() })) })
  const { status, text } = await request(agent, 'GET', '/v1/locks/probe')
  if (status !== 200) return false
  return v.parse(LockResponse, JSON.parse(text)).voters.every(({ answers }) => answers)
}

/** Returns the milliseconds until a new value of a cluster setting is in the agent's record. */
function measureRingChange(agent: string, value: string): Promise<number> {
  let isSubmitted = false
  return measureUntil(async () => {
    const change = { kind: 'configure', name: 'app.mode', value }
    isSubmitted ||= (await request(agent, 'POST', '/v1/changes', change)).status === 202
    return (await request(agent, 'GET', '/v1/config')).text.includes(`"${value}"`)
  }, FAILOVER_TIMEOUT_MS)
}

/** Writes 2 MB/s, which fills the queues to the remote replicas before they are marked down. */
async function measureLocalQuorumDuringCut(cluster: LabCluster): Promise<LabFigure[]> {
  await startDatacenters(cluster, 2, 'dc1=3,dc2=3')
  const load = { agent: 'a1', level: 'LOCAL_QUORUM', writesPerSecond: 50, valueBytes: 40_000 }
  await writeAtRate(load, AbortSignal.timeout(5000))
  const baseline = await writeAtRate(load, AbortSignal.timeout(LOAD_PHASE_MS))
  cutLink(2)
  const cut = await writeAtRate(load, AbortSignal.timeout(LOAD_PHASE_MS))
  const baselineMs = quantile(baseline.latenciesMs, 0.99)
  const cutMs = quantile(cut.latenciesMs, 0.99)
  return [
    {
      label: 'p99 of LOCAL_QUORUM writes during a cut, relative to before',
      value: cutMs / baselineMs,
      max: 2,
      detail:
        `${baselineMs.toFixed(0)} ms before (${baseline.errors.length} failed), ` +
        `${cutMs.toFixed(0)} ms during the cut (${cut.errors.length} failed)`,
    },
  ]
}

/**
 * Counts both directions, and subtracts the traffic of an idle period of the same length. Medians
 * keep a repair round, which may run in either kind of period, out of the result.
 */
async function measureWriteBytes(cluster: LabCluster): Promise<LabFigure[]> {
  await startDatacenters(cluster, 2, 'dc1=3,dc2=3')
  const load = { agent: 'a1', level: 'LOCAL_QUORUM', writesPerSecond: 20, valueBytes: 1000 }
  const writingMs = 3000
  const trailingMs = 1000
  const countIdleBytes = async (): Promise<number> => {
    const before = readLinkBytes(2)
    await sleep(writingMs + trailingMs)
    return readLinkBytes(2) - before
  }
  await waitFor('the first repair has ended', async () => (await countIdleBytes()) < 20_000)
  const rounds: { idleBytes: number; busyBytes: number; rows: Row[] }[] = []
  while (rounds.length < 5) {
    const idleBytes = await countIdleBytes()
    const before = readLinkBytes(2)
    const { acknowledged, errors } = await writeAtRate(load, AbortSignal.timeout(writingMs))
    await sleep(trailingMs)
    assert.equal(errors[0], undefined)
    rounds.push({ idleBytes, busyBytes: readLinkBytes(2) - before, rows: acknowledged })
  }
  cutLink(2)
  const written = rounds.flatMap(({ rows }) => rows)
  assert.deepEqual(await findLostRows('b1', 'LOCAL_QUORUM', written), [])
  const idleBytes = median(rounds.map((round) => round.idleBytes))
  const perWrite = rounds.map(({ busyBytes, rows }) => (busyBytes - idleBytes) / rows.length)
  return [
    {
      label: 'Link bytes for a LOCAL_QUORUM write of 1,000 bytes',
      value: median(perWrite),
      max: 1600,
      detail: `rounds: ${perWrite.map(Math.round).join(', ')}; ${idleBytes} idle bytes per round`,
    },
  ]
}

async function measureAddingDatacenter(cluster: LabCluster): Promise<LabFigure[]> {
  await startDatacenters(cluster, 2, 'dc1=3')
  const rowCount = 12_500
  const valueBytes = 4000
  const dataBytes = rowCount * valueBytes
  const rows = await importRows('a1', 'ALL', rowCount, valueBytes)
  const alter = 'keyspace alter shop --replication dc1=3,dc2=3'
  const estimatedBytes = await readStableEstimate(cluster, alter)
  const bytesBefore = readLinkBytes(2)
  const startedAt = performance.now()
  await cluster.run('a1', `${alter} --wait`)
  const linkBytes = readLinkBytes(2) - bytesBefore
  const seconds = (performance.now() - startedAt) / 1000
  cutLink(2)
  assert.deepEqual(await findLostRows('b1', 'LOCAL_QUORUM', rows), [])
  const format = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`
  return [
    {
      label: 'Link bytes to add a datacenter, relative to the data',
      value: linkBytes / dataBytes,
      max: 1.3,
      detail: `${format(linkBytes)} for ${format(dataBytes)}, in ${seconds.toFixed(0)} s`,
    },
    {
      label: 'The estimate of --dry-run, relative to those link bytes',
      value: estimatedBytes / linkBytes,
      min: 0.8,
      max: 1.2,
      detail: `${format(estimatedBytes)} estimated`,
    },
  ]
}

/** Repeats a dry run until its estimate stops changing. It relies on gossiped disk usage. */
async function readStableEstimate(cluster: LabCluster, command: string): Promise<number> {
  const count = v.nullish(v.number())
  // Released builds report only `bytes`.
  const Preview = v.object({ plan: v.object({ bytes: count, interDcBytes: count }) })
  let bytes = 0
  await waitFor('the estimate is stable', async () => {
    await sleep(10_000)
    const previous = bytes
    const { plan } = v.parse(
      Preview,
      JSON.parse(await cluster.run('a1', `${command} --dry-run --json`)),
    )
    bytes = plan.interDcBytes ?? plan.bytes ?? 0
    return Math.abs(bytes - previous) < 0.02 * bytes && bytes > 1e6
  })
  return bytes
}

/** Times the replay from its start until its end or a timeout, by the coordinator's metrics. */
async function measureHintReplay(cluster: LabCluster): Promise<LabFigure[]> {
  await startDatacenters(cluster, 2, 'dc1=3,dc2=3')
  const rowCount = 10_000
  const hintCount = rowCount * REPLICAS_PER_DATACENTER
  cutLink(2)
  await waitUntilDown('a1', listAgents(2))
  const rows = await importRows('a1', 'LOCAL_QUORUM', rowCount, 200)
  restoreLink(2)
  const countDelivered = (): Promise<number> => readCounter('a1', 'murmur_hints_delivered_total')
  let startedAt = 0
  await waitFor('the replay starts', async () => {
    const polledAt = performance.now()
    if ((await countDelivered()) > 0) return true
    startedAt = polledAt
    return false
  })
  await measureUntil(async () => (await countDelivered()) >= hintCount, HINT_REPLAY_TIMEOUT_MS)
  const delivered = await countDelivered()
  const seconds = (performance.now() - startedAt) / 1000
  cutLink(2)
  if (delivered >= hintCount) assert.deepEqual(await findLostRows('b1', 'LOCAL_QUORUM', rows), [])
  return [
    {
      label: 'Hints replayed per second and replica',
      value: delivered / REPLICAS_PER_DATACENTER / seconds,
      min: 1000,
      detail: `${delivered} of ${hintCount} in ${seconds.toFixed(1)} s`,
    },
  ]
}

async function readCounter(agent: string, name: string): Promise<number> {
  const { text } = await request(agent, 'GET', '/metrics')
  const [, value] = new RegExp(`^${name}\\S* (\\S+)`, 'm').exec(text) ?? []
  assert(value !== undefined, `${agent} has no metric ${name}`)
  return Number(value)
}
