/** Takes one cluster through a join, two failures and a departure, and prints the time of each. */
import { setTimeout as sleep } from 'node:timers/promises'
import { assertDefined } from '../../src/base/assert.ts'
import { errorMessage } from '../../src/base/text/error-details.ts'
import { awaitWithTimeout } from '../../test/harness/until.ts'
import { printRecord } from '../publish/records.ts'
import { runLoad } from '../requests/comparison.ts'
import { STEP_TIMEOUT_MS, type Cluster } from './cluster.ts'
import type { NodeName } from './system.ts'

const DATA_SET = { rows: 2000, valueBytes: 1000 }
/** With more, the first writes to a JVM that has just started can time out. */
const LOADING_CLIENTS = 16
const PAUSE_BETWEEN_STEPS_MS = 3000
/** Lets the work after the load end. */
const PAUSE_AFTER_LOAD_MS = 20_000

/** If a step fails, its error becomes its result, and the later steps still run. */
export async function measureMembership(
  cluster: Cluster,
  system: string,
  client: string,
): Promise<void> {
  const seconds = await cluster.form()
  const version = await cluster.system.readVersion()
  printRecord('cassandra', { system, version, step: 'form', seconds })
  await sleep(PAUSE_BETWEEN_STEPS_MS)
  await createRows(cluster, client)
  await sleep(PAUSE_AFTER_LOAD_MS)
  const steps = {
    join: () => cluster.timeChange(() => cluster.start('n4')),
    crash: () => fail(cluster, 'n4', 'SIGKILL'),
    restart: () => cluster.timeChange(() => cluster.start('n4')),
    decommission: () => decommission(cluster, 'n4'),
    'silent host': () => fail(cluster, 'n3', 'SIGSTOP'),
  }
  for (const [step, measure] of Object.entries(steps)) {
    await sleep(PAUSE_BETWEEN_STEPS_MS)
    try {
      printRecord('cassandra', { system, version, step, seconds: await measure() })
    } catch (error) {
      printRecord('cassandra', { system, version, step, seconds: null, error: errorMessage(error) })
      process.exitCode = 1
    }
  }
}

/** Creates the keyspace, and writes each row once. */
async function createRows({ system, processes }: Cluster, client: string): Promise<void> {
  await system.createKeyspace()
  const servers = system.describeServers((node) => processes.getPid(node))
  const load = { clients: LOADING_CLIENTS, countFlags: ['-count', String(DATA_SET.rows)] }
  await runLoad(client, { ...DATA_SET, ...load, operation: 'write' }, servers)
}

function fail(cluster: Cluster, node: NodeName, signal: NodeJS.Signals): Promise<number> {
  assertDefined(cluster.members.get(node), `member ${node}`)
  return cluster.timeChange(() => {
    cluster.processes.get(node).child.kill(signal)
    cluster.members.set(node, 'down')
  })
}

async function decommission(cluster: Cluster, node: NodeName): Promise<number> {
  const { exit } = cluster.processes.get(node)
  const [seconds] = await Promise.all([
    cluster.timeChange(() => cluster.members.delete(node)),
    awaitWithTimeout(
      cluster.system.decommission(node, exit),
      `the departure of ${node}`,
      STEP_TIMEOUT_MS,
    ),
  ])
  await cluster.processes.kill([node])
  return seconds
}
