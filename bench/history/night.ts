/** Takes real agents through a night of faults, each on a host of its own, and asks once what happened. */
import { execFile, execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import * as v from 'valibot'
import { historySchemas } from '../../src/client/api/history-schemas.ts'
import { waitFor } from '../datacenters/cluster.ts'
import { Processes } from '../processes.ts'

const [cli = ''] = process.argv.slice(2)
const EAST = [1, 2, 3]
const WEST = [4, 5]
const JOINER = 6
const CALM_MS = 3000
const Status = v.object({
  settled: v.boolean(),
  nodes: v.array(v.object({ name: v.string(), liveness: v.string() })),
})

const processes = new Processes('.')
const getApi = (n: number): string => `unix:${process.cwd()}/n${n}.sock`
const shell = (script: string) => execFileSync('sh', ['-ec', script])

function start(n: number): void {
  processes.start(
    `n${n}`,
    [
      'ip',
      ...['netns', 'exec', `h${n}`, process.execPath, cli, 'agent', '--name', `n${n}`, '--kv'],
      ...['--dc', WEST.includes(n) ? 'west' : 'east', '--data-dir', `n${n}`, '--api', getApi(n)],
      ...['--bind', `10.0.0.${n}:7946`, '--seeds', '10.0.0.1:7946', '--encryption', 'off'],
      ...['--tokens', '4', '--expect', '5'],
    ],
    { env: { PATH: process.env['PATH'], HOME: process.cwd() } },
  )
}

async function murmur(command: string): Promise<string> {
  const args = [cli, ...command.split(' '), '--api', getApi(1)]
  return (await promisify(execFile)(process.execPath, args)).stdout
}

async function waitUntilSettled(count: number): Promise<void> {
  await waitFor(`${count} agents are up`, async () => {
    await sleep(1000)
    const text = await murmur('status --json').catch(() => 'null')
    const status = v.safeParse(Status, JSON.parse(text))
    const up = status.success ? status.output.nodes.filter((it) => it.liveness === 'up') : []
    return status.success && status.output.settled && up.length === count
  })
  await sleep(CALM_MS)
}

/** Drops what the first hosts get from the others, for as long as the action takes. */
async function cut(
  hosts: readonly number[],
  others: readonly number[],
  action: () => Promise<unknown>,
) {
  const addresses = others.map((n) => `10.0.0.${n}`).join(', ')
  const rules = `table ip cut { chain in { type filter hook input priority 0; ip saddr { ${addresses} } drop; }; chain out { type filter hook postrouting priority 0; ip daddr { ${addresses} } drop; }; }`
  for (const n of hosts) shell(`echo '${rules}' | ip netns exec h${n} nft -f -`)
  await action()
  for (const n of hosts) shell(`ip netns exec h${n} nft delete table ip cut`)
}

shell('mount -t tmpfs lab /run; ip link add lan up type bridge')
for (const n of [...EAST, ...WEST, JOINER])
  shell(`ip netns add h${n}; ip -n h${n} link set lo up
    ip link add port${n} master lan up type veth peer name eth0 netns h${n}
    ip -n h${n} link set eth0 up; ip -n h${n} address add 10.0.0.${n}/24 dev eth0`)
for (const n of [...EAST, ...WEST]) start(n)
await waitUntilSettled(5)
await murmur('keyspace create shop --replication east=3,west=2 --wait')
await sleep(CALM_MS)
const since = new Date().toISOString()

processes.get('n3').child.kill('SIGSTOP')
await sleep(10_000)
processes.get('n3').child.kill('SIGCONT')
await waitUntilSettled(5)

await processes.kill(['n2'])
await sleep(CALM_MS)
start(2)
await waitUntilSettled(5)

await cut([2], [4], () => sleep(18_000))
await waitUntilSettled(5)
await cut([3], [1, 2, 4, 5], () => sleep(20_000))
await waitUntilSettled(5)

await cut(WEST, [...EAST, JOINER], async () => {
  await sleep(10_000)
  start(JOINER)
  await sleep(18_000)
})
await waitUntilSettled(6)

// A stopped process closes no connection, so no agent sees another end.
for (const name of processes.running) processes.get(name).child.kill('SIGSTOP')
await processes.kill()
await sleep(CALM_MS)
for (const n of [...EAST, ...WEST, JOINER]) start(n)
await waitUntilSettled(6)

process.stderr.write(await murmur(`history --since ${since}`))
const read = async (node = '') =>
  v.parse(
    historySchemas.history,
    JSON.parse(await murmur(`history${node} --since ${since} --json`)),
  )
const { incidents = [], besides = [] } = await read()
const { incidents: ofBystander = [] } = await read(' n1')
await processes.kill()

const has = (kind: string, nodes: string, cause?: string): boolean =>
  incidents.some(
    (it) =>
      it.kind === kind &&
      (cause ?? it.cause) === it.cause &&
      nodes === [...it.nodes, ...(kind === 'link' ? it.peers : [])].sort().join(),
  )
const told = {
  pause: has('down', 'n3', 'stall'),
  kill: has('down', 'n2', 'crash'),
  link: has('link', 'n2,n4'),
  isolation: has('cut-off', 'n3'),
  partition: has('cut-off', 'n4,n5'),
  join: has('wait', 'n6'),
  powerCut: has('down', 'n1,n2,n3,n4,n5,n6', 'unrecorded'),
}
const blamesBystander = ofBystander.some(
  (it) => it.nodes.includes('n1') && it.cause !== 'unrecorded',
)
console.log(
  JSON.stringify({ told, blamesBystander, incidents: incidents.length, besides: besides.length }),
)
