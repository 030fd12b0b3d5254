/** Runs the trials of `tuning.ts` for one threshold, inside the lab's namespaces. */
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { at } from '../../src/base/assert.ts'
import { tryParseJson } from '../../src/base/wire/json.ts'
import { Random } from '../../src/base/random.ts'
import { printRecord } from '../publish/records.ts'
import { LabCluster, listAgents, request, waitFor } from './cluster.ts'
import { createNetwork } from './network.ts'

/** The round trips are 70, 120 and 150 ms. The prediction assumes 120 ms for the last. */
const UPLINK_ROUND_TRIPS_MS = [40, 100, 200]
/** For the agents to measure their round trips, and to forget the load of the joins. */
const WARM_UP_MS = 25_000
/** Between two trials. Three late members in quick succession would count as an overload. */
const GAP_MS = 3000
/** A random part of this is added, so that the trials fall on all phases of the heartbeats. */
const HEARTBEAT_PERIOD_MS = 3000

const [cli = '', threshold = '', trialsText = ''] = process.argv.slice(2)
const trials = Number(trialsText)
const random = Random.from(Number(threshold))

/** Each trial needs a host of its own. The datacenters take turns, and a1 only observes. */
const perDatacenter = Math.ceil((2 * trials + 1) / 3)
const agents = Array.from({ length: 3 * perDatacenter }, (_, i) =>
  at(listAgents(1 + (i % 3), perDatacenter), Math.floor(i / 3)),
)
const [observer = '', ...victims] = agents

const Spread = v.object({ mean: v.number(), least: v.number(), median: v.number() })
const Prediction = v.object({
  groups: v.tuple([
    v.object({ spreads: v.object({ deadHostLastMs: Spread, deadHostFirstMs: Spread }) }),
  ]),
})
const DownEvent = v.object({ time: v.string(), event: v.literal('member.down'), node: v.string() })
const Gossip = v.object({ members: v.array(v.object({ liveness: v.string() })) })

/** Returns how long after `since` each agent first logged the victim as down, for those that have. */
function listDownDelays(victim: string, since: number): number[] {
  return agents.flatMap((agent) => {
    const delays = readFileSync(`${agent}.log`, 'utf8')
      .split('\n')
      .filter((line) => line.includes('member.down'))
      .map(tryParseJson)
      .filter((entry) => v.is(DownEvent, entry))
      .flatMap(({ node, time }) => (node === victim ? Date.parse(time) - since : []))
    return delays.find((delay) => delay >= 0) ?? []
  })
}

async function rest(): Promise<void> {
  await waitFor('all agents are up', async () => {
    const { text } = await request(observer, 'GET', '/v1/gossip')
    return v.parse(Gossip, JSON.parse(text)).members.every(({ liveness }) => liveness === 'up')
  })
  await sleep(GAP_MS + random.between(0, HEARTBEAT_PERIOD_MS))
}

/**
 * Stops a host until the promise resolves, and returns when the others marked it down. A stopped process
 * keeps its connections open, as a host without power does.
 */
async function silence(host: string, until: (since: number) => Promise<void>): Promise<number[]> {
  const since = Date.now()
  cluster.signal(host, 'SIGSTOP')
  await until(since)
  cluster.signal(host, 'SIGCONT')
  await rest()
  return listDownDelays(host, since)
}

function waitUntilAllKnow(host: string, since: number): Promise<void> {
  return waitFor(`all know that ${host} is dead`, () =>
    Promise.resolve(listDownDelays(host, since).length === agents.length - 1),
  )
}

createNetwork(3, UPLINK_ROUND_TRIPS_MS)
const cluster = new LabCluster(cli)
await cluster.start(agents, ['--log-format', 'json', '--tokens', '4'])
await cluster.run(observer, `config set phiThreshold ${threshold} --wait`)
await sleep(WARM_UP_MS)
const { groups } = v.parse(
  Prediction,
  JSON.parse(await cluster.run(observer, 'simulate cluster --json --save cluster.yaml')),
)
const { deadHostLastMs, deadHostFirstMs } = groups[0].spreads
await rest()

const shortMs = 0.7 * deadHostFirstMs.least
const longMs = 2 * deadHostFirstMs.median
const deaths: number[][] = []
for (const host of victims.slice(0, trials))
  deaths.push(await silence(host, (since) => waitUntilAllKnow(host, since)))
const pauses: number[][] = []
for (const host of victims.slice(trials, 2 * trials))
  pauses.push(await silence(host, () => sleep(shortMs)))
await cluster.kill(cluster.running)

printRecord('tuning', {
  phiThreshold: Number(threshold),
  agents: agents.length,
  predictedSeconds: deadHostLastMs.mean / 1000,
  deathSeconds: deaths.map((delays) => Math.max(...delays) / 1000),
  shortPauses: { seconds: shortMs / 1000, downs: pauses.filter(({ length }) => length > 0).length },
  // Until a pause ends, nobody can tell it from a death.
  longPauses: {
    seconds: longMs / 1000,
    downs: deaths.filter((delays) => Math.min(...delays) < longMs).length,
  },
})
