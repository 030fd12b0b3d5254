/** An autoscaler replaces application hosts beside three members with rows. All are assembled agents. */
import { expect } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { listRequests, Probes } from '../../../simulations/swarm/ring/drills/probes.ts'
import { RingCluster } from '../../../simulations/swarm/ring/ring-cluster.ts'
import type { RingScenario } from '../../../simulations/swarm/ring/ring-scenario.ts'
import { setUpRing } from '../../../simulations/swarm/ring/ring-setup.ts'
import { findDataAgent } from '../../../simulations/swarm/ring/simulated-parts/data-agent.ts'
import { listHostFindings } from '../../../simulations/swarm/ring/simulated-parts/virtual-agent.ts'
import { assertDefined, at } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import { isWebHost, MINUTE_MS } from './application-hosts.ts'
import { getRingEpoch } from './ring-helpers.ts'

const SCENARIO: RingScenario = {
  name: 'application hosts',
  nodes: ['n1', 'n2', 'n3'].map((name) => ({ name, dc: 'dc1', rack: name, startAt: 0 })),
  initialSize: 3,
  links: [],
  tokens: 16,
  replicationFactor: 3,
  usesDefaults: true,
  load: { clients: 1, keys: 1, pause: 100 },
  maxRowLatency: 0,
  maxWriteLatency: 0,
  steps: [],
  faultPhase: 0,
}

/** A past instance stays for five minutes, and for at most two scans more. */
const RETAINED_MINUTES = 6.5

/** Half of the hosts get SIGTERM. The others get SIGKILL, and of half of those the machine ends too. */
function endHost({ world }: RingCluster, host: VirtualHost, turn: number): void {
  const agent = assertDefined(findDataAgent(host), `the agent of ${host.name}`)
  if (turn % 2 === 0) agent.call(() => agent.sources.stop('drain'))
  else injectFault(world, { kind: turn % 4 === 1 ? 'crash' : 'outage', nodes: [host.name] })
}

/** Replaces a tenth of the hosts each minute, while a client writes and reads rows at all replicas. */
export async function checkChurn(seed: number, hostCount: number, minutes: number): Promise<void> {
  const cluster = new RingCluster(SCENARIO, seed, ({ name }) =>
    isWebHost(name) ? { configuration: { standby: true, ephemeral: true } } : {},
  )
  await setUpRing(cluster)
  const { world, members, checks } = cluster
  const random = Random.from(seed)
  const probes = new Probes(cluster, random)
  const ended = new Set<string>()
  const harms: string[] = []
  const { onEvent, onStep } = world
  // The ring's checks would take most of the time if they followed the hosts too.
  world.onStep = (host) => (isWebHost(host.name) ? undefined : onStep(host))
  world.onEvent = (entry) => {
    const { by, event } = entry
    if (event.kind === 'members.full') harms.push(`${by} rejects a host`)
    if (event.kind === 'member.down' && !ended.has(event.member.name))
      harms.push(`${by} marks ${event.member.name} down`)
    if (!isWebHost(by)) onEvent(entry)
  }
  const launch = (): VirtualHost => {
    const host = world.add(`web${world.hosts.length}`)
    cluster.startHost(host)
    return host
  }
  // Lets the lock voters start, and the first repair end.
  await cluster.advance(MINUTE_MS)
  const epoch = getRingEpoch(at(members, 0))
  const webHosts: VirtualHost[] = []
  while (webHosts.length < hostCount) {
    webHosts.push(launch())
    await cluster.advance(100)
  }
  await cluster.advance(10_000)

  const perMinute = hostCount / 10
  const keys: string[] = []
  for (let turn = 0; turn < minutes * perMinute; turn++) {
    const endsAt = world.now + MINUTE_MS / perMinute
    const place = random.int(hostCount)
    ended.add(at(webHosts, place).name)
    endHost(cluster, at(webHosts, place), turn)
    const host = launch()
    webHosts[place] = host
    keys.push(`row${turn}`)
    const requests = listRequests(random.pick(members), keys.slice(-2), 'ALL')
    expect((await probes.send(requests)).map(({ key }) => key)).toEqual([])
    await cluster.advance(endsAt - world.now)
    expect(members.filter(({ node }) => node?.isPresent(host.hostId) !== true)).toHaveLength(0)
    expect(members.flatMap(listHostFindings)).toEqual([])
    expect(harms).toEqual([])
    for (const { node } of members)
      expect(node?.table.size).toBeLessThanOrEqual(3 + hostCount + RETAINED_MINUTES * perMinute)
  }

  await cluster.advance(10_000)
  const reads = keys.map(
    (key) => ({ coordinator: at(members, 0), kind: 'read', key, level: 'ALL' }) as const,
  )
  expect((await probes.send(reads)).map(({ key }) => key)).toEqual([])
  checks.checkLinearizability()
  expect([...harms, ...checks.violations]).toEqual([])
  const all = [...members, ...webHosts]
  expect(world.live).toHaveLength(all.length)
  expect(all.map(getRingEpoch)).toEqual(all.map(() => epoch))
  expect(all.map(({ node }) => node?.table.present)).toEqual(all.map(() => all.length))
}
