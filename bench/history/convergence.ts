/** Compares the times that `murmur convergence` reports with those in the agents' own logs. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { at } from '../../src/base/assert.ts'
import { PROBE_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { historySchemas } from '../../src/client/api/history-schemas.ts'
import { LabCluster, listAgents } from '../datacenters/cluster.ts'
import { createNetwork } from '../datacenters/network.ts'
import { median } from '../statistics.ts'
import { readLoggedEvents } from './logs.ts'

const PROBES = 10
const ROUND_TRIP_MS = 50
const WARM_UP_MS = 10_000

const [cli = '', count = ''] = process.argv.slice(2)
/** The origin is alone in its datacenter, so every probe and every report crosses a link. */
const origin = 'a1'
const others = Array.from({ length: Number(count) - 1 }, (_, i) =>
  at(listAgents(2 + (i % 2), Number(count)), Math.floor(i / 2)),
)

function listArrivals(agent: string): number[] {
  return readLoggedEvents(agent, 'member.facts')
    .filter(({ node, keys }) => node === origin && keys?.includes(PROBE_METADATA_KEY))
    .map(({ time }) => time)
}

createNetwork(3, [ROUND_TRIP_MS, ROUND_TRIP_MS, ROUND_TRIP_MS])
const cluster = new LabCluster(cli)
const flags = ['--log-format', 'json', '--log-level', 'debug', '--tokens', '4']
await cluster.start([origin, ...others], flags)
await sleep(WARM_UP_MS)
const { probes } = v.parse(
  v.object({ probes: v.array(historySchemas.convergence) }),
  JSON.parse(await cluster.run(origin, `convergence --count ${PROBES} --json`)),
)
await sleep(1000)
await cluster.kill(cluster.running)

const published = listArrivals(origin)
const logged = others.flatMap((agent) =>
  listArrivals(agent).map((time, i) => time - at(published, i)),
)
const reported = probes.flatMap(({ members }) => members.flatMap(({ millis }) => millis ?? []))
console.log(
  JSON.stringify({
    agents: Number(count),
    samples: { reported: reported.length, logged: logged.length },
    reportedMedianMs: median(reported),
    loggedMedianMs: median(logged),
    ratio: median(reported) / median(logged),
  }),
)
