/** Released command lines that need agents, in the order of an operator's session. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Client } from '../../src/client/client.ts'
import { freeBasePort, type LiveCluster } from '../harness/live-cluster.ts'
import { until } from '../harness/until.ts'

export interface Operator {
  /** Runs a command that changes something. */
  act(commandLine: string): Promise<unknown>
  /** Runs a command that changes nothing. Gossip may take a while to fill some of its fields. */
  view(commandLine: string): Promise<void>
}

const ROW_COMMANDS = [
  'keyspace create shop --replication dc1=2 --dry-run',
  'keyspace create shop --replication dc1=2 --wait',
  'keyspace alter shop --replication dc1=3 --wait',
  'kv put shop alice 1 --consistency ALL',
  'kv put shop bob 2',
  'kv delete shop bob',
  'kv import shop rows.csv',
  'snapshot save backup',
  'snapshot restore backup',
  'snapshot restore backup --partial',
  'repair now shop',
]
const SETTING_COMMANDS = [
  'tag set role=db zone=a',
  'tag delete zone',
  'config set app.schema 7 --wait',
  'config set batchWindow 500 --wait',
  'config reset batchWindow --wait',
  'service add web:8080',
  'service add cache:8081',
  'service drain cache:8081',
  'service resume cache:8081',
  'service remove cache:8081',
]
const VIEWS = [
  ...['status', 'status shop --versions', 'ring shop', 'info --tokens', 'gossipinfo', 'top'],
  ...['endpoints shop alice', 'describering shop', 'describecluster', 'moves', 'cleanup'],
  ...['health', 'health --all', 'failuredetector', 'drain n3 --check', 'repair status'],
  ...['nodetool status', 'nodetool failuredetector', 'tag list', 'services', 'keyspace list'],
  ...['config get', 'config get app.schema', 'key status', 'locks', 'explain lock nightly'],
  ...['kv get shop alice', 'kv replicas shop alice', 'kv verify shop rows.csv'],
  ...['kv top --seconds 1', 'cluster join-token', 'plan ownership', 'rebalance --dry-run'],
  ...['reweight n2 2 --dry-run', 'decommission n3 --force --dry-run'],
  ...['keyspace sizes', 'kv latency', 'history', 'convergence'],
]

/** Starts three agents, and takes them through rows, settings, a stop and a removal. */
export async function runClusterCommands(cluster: LiveCluster, operator: Operator): Promise<void> {
  const act = (command: string) => operator.act(`${command} --api n1 --json`)
  const view = (command: string) => operator.view(`${command} --api n1 --json`)
  const port = String(await freeBasePort())
  const flags = ['-n', '3', '--base-port', port, '--secure', '--detach', '--', '--kv']
  const { code, err } = await cluster.murmur('local', 'up', ...flags, '--min-free-disk', '1')
  if (code !== 0) throw new Error(`murmur local up: ${err}`)
  writeFileSync(join(cluster.folder, 'rows.csv'), 'carol,3\ndave,4\n')

  await act('cluster bootstrap --wait')
  await waitUntilSettled(cluster)
  for (const command of [...ROW_COMMANDS, ...SETTING_COMMANDS]) await act(command)
  await waitUntilSettled(cluster)
  const lock = await new Client({ agents: cluster.url('n1') }).lock('nightly')
  try {
    for (const command of VIEWS) await view(command)
  } finally {
    await lock.release()
  }
  await operator.view('local list --json')
  await operator.view('snapshot list backup --json')

  await act('drain n3')
  await until(async () =>
    (await cluster.status('n1')).nodes.some(({ liveness }) => liveness === 'down'),
  )
  for (const command of ['doctor', 'explain n3', 'remove n3 --dry-run']) await view(command)
  await act('keyspace drop shop --wait')
  await act('remove n3 --wait')
  await act('remove n3 --if-needed --wait')
  await view('wait --gone n3')
  await view('wait --normal n2')
  await act('leave n2')
}

function waitUntilSettled(cluster: LiveCluster): Promise<void> {
  return until(async () => {
    const statuses = await Promise.all(['n1', 'n2', 'n3'].map((name) => cluster.status(name)))
    return statuses.every(({ settled, epoch }) => settled && epoch !== null)
  })
}
