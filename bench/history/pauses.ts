/** Pauses real agents, and compares the downs in their logs with the history and with its replay. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { historySchemas } from '../../src/client/api/history-schemas.ts'
import { LabCluster, listAgents } from '../datacenters/cluster.ts'
import { createNetwork } from '../datacenters/network.ts'
import { readLoggedEvents } from './logs.ts'

/** From 1 to 8 s, in an order that mixes short and long ones. */
const PAUSES_MS = [4, 9, 1, 6, 3, 8, 0, 5, 2, 7].map((step) => 1000 + (7000 * step) / 9)
const LONG_PAUSE_MS = 10_000
const WARM_UP_MS = 10_000
/** A random part of the second value is added, so that pauses fall on all phases of the heartbeats. */
const GAP_MS = [3000, 6000] as const

const Replay = v.object({
  replay: v.object({
    pauses: v.number(),
    rows: v.tuple([v.object({ downs: v.array(v.number()) })]),
  }),
})

const [cli = '', threshold = ''] = process.argv.slice(2)
const random = Random.from(Number(threshold))
const agents = listAgents(1, 6)
const observer = at(agents, 0)
const flags = ['--log-format', 'json', '--tokens', '4']

/** Returns whether any agent logged the host as down. */
async function pause(host: string, millis: number): Promise<boolean> {
  const since = Date.now()
  cluster.signal(host, 'SIGSTOP')
  await sleep(millis)
  cluster.signal(host, 'SIGCONT')
  await sleep(random.between(...GAP_MS))
  return agents
    .flatMap((agent) => readLoggedEvents(agent, 'member.down'))
    .some(({ node, time }) => node === host && time >= since)
}

createNetwork(1)
const cluster = new LabCluster(cli)
await cluster.start(agents, flags)
await cluster.run(observer, `config set phiThreshold ${threshold} --wait`)
await sleep(WARM_UP_MS)

const since = new Date().toISOString()
let realDowns = 0
for (const [i, millis] of PAUSES_MS.entries())
  realDowns += Number(await pause(at(agents, 1 + (i % 5)), millis))
const simulation = await cluster.run(observer, `simulate cluster --json --since ${since}`)
const { pauses, rows } = v.parse(Replay, JSON.parse(simulation)).replay
const [{ downs }] = rows

const outageSince = new Date().toISOString()
await pause('a3', LONG_PAUSE_MS)
await cluster.kill(cluster.running)
await cluster.start(agents, flags)
const command = `history a3 --since ${outageSince}`
const { items } = v.parse(
  historySchemas.history,
  JSON.parse(await cluster.run(observer, `${command} --json`)),
)
process.stderr.write(await cluster.run(observer, command))
await cluster.kill(cluster.running)

const cause = items.findIndex(
  ({ event, own }) => event === 'member.down' && own.some((it) => it.event === 'node.stalled'),
)
console.log(
  JSON.stringify({
    phiThreshold: Number(threshold),
    pauses: PAUSES_MS.length,
    recordedPauses: pauses,
    realDowns,
    replayedDowns: downs.reduce((a, b) => a + b, 0) / downs.length,
    outageLines: items.length,
    showsOutage: cause >= 0 && items.slice(cause).some(({ event }) => event === 'member.up'),
  }),
)
