/**
 * Measures QUORUM writes of 1,000 bytes with a slow replica, with a replica down, and during a join,
 * each relative to the healthy cluster just before. The clients use n1 and n2 throughout, and the
 * faults hit n3.
 */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { callAgent } from '../../src/cli/client/api.js'
import { until } from '../../test/harness/until.js'
import { describeServers, loadRows, runLoad, withClient } from './comparison.js'
import type { Figure } from './figure.js'
import { createBenchKeyspace } from './keyspace.js'
import { VoterCluster } from './voters.js'

/** Far more than the caches hold. */
const DATA_SET = { rows: 200_000, valueBytes: 1000 }
const CLIENTS = 128
const COUNT_FLAGS = ['-before', '1000', '-count', '10000']

/** A slow replica runs for a tenth of the time. Its pauses are too short to mark it down. */
const PAUSE_MS = 450
const RUN_MS = 50

const DELIVERED_HINTS = 'murmur_hints_delivered_total'
const HINT_POLL_MS = 10_000

/** Resolves with the writes per second of one run. */
type MeasureRate = () => Promise<number>

/** The fraction of the healthy rate that each fault must leave. */
const FAULTS = {
  'with a slow replica': { share: 0.8, measureFault: measureWithSlowReplica },
  'with a replica down': { share: 0.8, measureFault: measureWithReplicaDown },
  'during a join': { share: 0.7, measureFault: measureDuringJoin },
}

type Fault = keyof typeof FAULTS

export async function benchWritesDuringFaults(
  faults: readonly Fault[],
  rounds: number,
): Promise<Figure[]> {
  return withClient(async (client) => {
    const voters = new VoterCluster(['--kv'])
    try {
      await voters.start()
      await createBenchKeyspace(voters)
      const measure = await prepareFaults(client, voters)
      const figures: Figure[] = []
      for (const fault of faults) {
        await waitForHints(voters)
        figures.push(await compareWithHealthy(fault, voters, measure, rounds))
      }
      return figures
    } finally {
      await voters.close()
    }
  })
}

/** Loads the rows, and returns the measurement. */
async function prepareFaults(client: string, voters: VoterCluster): Promise<MeasureRate> {
  const all = describeServers(voters, '/v1/kv/bench/')
  await loadRows(client, DATA_SET, all)
  const servers = { ...all, urls: all.urls.slice(0, 2), pids: all.pids.slice(0, 2) }
  const load = { ...DATA_SET, clients: CLIENTS, countFlags: COUNT_FLAGS }
  return async () => (await runLoad(client, { ...load, operation: 'write' }, servers)).rate
}

async function compareWithHealthy(
  fault: Fault,
  voters: VoterCluster,
  measure: MeasureRate,
  rounds: number,
): Promise<Figure> {
  const { share, measureFault } = FAULTS[fault]
  const healthy = await repeat(measure, rounds)
  return {
    what: `writes ${fault}, beside the healthy cluster`,
    unit: '/s',
    ours: await measureFault(voters, measure, rounds),
    bar: { etcd: healthy, share },
  }
}

async function repeat(measure: MeasureRate, rounds: number): Promise<number[]> {
  const rates: number[] = []
  while (rates.length < rounds) rates.push(await measure())
  return rates
}

async function measureWithSlowReplica(
  voters: VoterCluster,
  measure: MeasureRate,
  rounds: number,
): Promise<number[]> {
  const pid = voters.pid('n3')
  const pause = setInterval(() => {
    process.kill(pid, 'SIGSTOP')
    setTimeout(() => process.kill(pid, 'SIGCONT'), PAUSE_MS)
  }, PAUSE_MS + RUN_MS)
  return repeat(measure, rounds).finally(() => clearInterval(pause))
}

async function measureWithReplicaDown(
  voters: VoterCluster,
  measure: MeasureRate,
  rounds: number,
): Promise<number[]> {
  await voters.stopVoter('n3', 'SIGKILL')
  const rates = await repeat(measure, rounds)
  await voters.startVoter('n3')
  return rates
}

/** Counts only the runs that begin and end while ranges move. */
async function measureDuringJoin(
  voters: VoterCluster,
  measure: MeasureRate,
  rounds: number,
): Promise<number[]> {
  const isMoving = async (): Promise<boolean> =>
    (await callAgent(`http://${voters.apiAddress('n1')}`, 'GET /v1/moves', {})).moves.length > 0
  const agent = await voters.spawnJoiningAgent()
  try {
    await until(isMoving, 'a range movement')
    const rates: number[] = []
    while (rates.length < rounds) {
      const rate = await measure()
      if (!(await isMoving())) break
      rates.push(rate)
    }
    if (rates.length === 0) throw new Error('the join ended before the first run')
    return rates
  } finally {
    agent.kill('SIGKILL')
    await once(agent, 'exit')
  }
}

/** Waits until n3 has the writes that it missed, because their replay would slow the next runs. */
async function waitForHints(voters: VoterCluster): Promise<void> {
  const countDelivered = async (): Promise<number> =>
    (await voters.readCounter('n1', DELIVERED_HINTS)) +
    (await voters.readCounter('n2', DELIVERED_HINTS))
  for (let previous = -1; ;) {
    const delivered = await countDelivered()
    if (delivered === previous) return
    previous = delivered
    await sleep(HINT_POLL_MS)
  }
}
