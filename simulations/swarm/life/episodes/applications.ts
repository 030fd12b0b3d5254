/** The episodes in which applications use the cluster. */
import type { Millis } from '../../../../src/base/machine.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { TAG_METADATA_PREFIX } from '../../../../src/gossip/tags.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { createKeyspaceChange } from '../../ring/ring-scenario.ts'
import { VirtualAgent } from '../../ring/simulated-parts/virtual-agent.ts'
import { HOUR_MS } from '../draw-life.ts'
import type { LifeOperator } from '../life-operator.ts'

const INSTANCES = 2
/** An instance that crashes while it starts has run for up to this long. */
const MAX_STARTUP_MS: Millis = 3000
/** By then, an agent is known to gossip, but is not in the ring. */
const EARLY_CRASH_MS: Millis = 50
/** Together, the names take more than the quota of an agent's metadata. */
const TAGS = { count: 1100, nameLength: 64, interval: 10 }
const LOAD_REPORT_ROUNDS = 4
/** Each agent measures its disk at least this often. */
const LOAD_POLL_MS: Millis = 15_000

/** Replaces the application's instances, which are gossip-only members. Some releases crash. */
export async function deployInstances(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const startInstance = (): VirtualHost => {
    const host = cluster.world.add(`app${operator.takeNumber()}`, { gossipOnly: true })
    operator.start(host)
    return host
  }
  for (let crashes = random.pick([0, 0, 1, 3]); crashes > 0; crashes--) {
    const host = startInstance()
    await cluster.advance(random.between(0, MAX_STARTUP_MS))
    const end = await operator.fail(host, 'crash')
    end()
  }
  const started = Array.from({ length: INSTANCES }, startInstance)
  await cluster.expectWithin(cluster.bounds.settling, 'the start of an instance', () =>
    cluster.agents.every(({ node }) => started.every(({ hostId }) => node?.isPresent(hostId))),
  )
  await stopInstances(operator)
  operator.instances = started
}

export async function stopInstances(operator: LifeOperator): Promise<void> {
  for (const host of operator.instances) {
    const end = await operator.stop(host, 'leave')
    end()
  }
  operator.instances = []
}

/** Replaces some ephemeral agents, one at a time. Two first attempts crash while they start. */
export async function deployEphemeralAgents(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  for (const uptime of [EARLY_CRASH_MS, random.between(0, MAX_STARTUP_MS)]) {
    const crashing = operator.addHost(operator.pickMember().rack)
    operator.start(crashing)
    await cluster.advance(uptime)
    const endJoin = cluster.causes.begin('failed join', crashing.name)
    const endFailure = await operator.fail(crashing, 'crash')
    await cluster.advance(cluster.bounds.spread)
    await operator.awaitEphemeralRemoval(crashing)
    endFailure()
    endJoin()
  }
  for (const host of random.sample(
    operator.stoppable,
    random.pick([1, 2, cluster.life.size - 1]),
  )) {
    await operator.addAgent(host.rack)
    await operator.decommission(host)
  }
}

/** The free space of every disk changes for a minute, as in an import, and the agents report that. */
export async function reportLoads({ cluster, random }: LifeOperator): Promise<void> {
  const { ring } = cluster
  await cluster.advance(cluster.bounds.settling)
  await cluster.underLoad(async () => {
    for (let round = 0; round < LOAD_REPORT_ROUNDS; round++) {
      for (const { hostId } of ring.members)
        ring.checks.getRowStore(hostId).freeBytes = random.between(50e9, 200e9)
      await cluster.advance(LOAD_POLL_MS)
    }
  })
}

/** Jobs mark an agent with a tag of a new name each, and delete it when they end. */
export async function churnTags(operator: LifeOperator): Promise<void> {
  const { cluster } = operator
  const host = cluster.observedAgent
  const { agent } = host
  if (!(agent instanceof VirtualAgent)) return
  const publish = (key: string, value: Uint8Array | null): string | undefined =>
    agent.command({ kind: 'publish', key, value })
  const end = cluster.causes.begin('change', host.name)
  for (let i = 0; i < TAGS.count; i++) {
    const key = `${TAG_METADATA_PREFIX}job-${operator.takeNumber()}`.padEnd(TAGS.nameLength, '-')
    const rejection = publish(key, encodeUtf8('running'))
    if (rejection !== undefined) {
      cluster.ring.checks.reportViolation('level', host, `has no tags, but says: ${rejection}`)
      break
    }
    await cluster.advance(TAGS.interval)
    publish(key, null)
  }
  end()
}

/** A keyspace of a new name is created, and dropped some hours later. */
export async function useKeyspace(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const name = `report${operator.takeNumber()}`
  const create = createKeyspaceChange(cluster.world, name, 3)
  await operator.change(create, ({ keyspaces }) => keyspaces.some((each) => each.name === name))
  await cluster.liveFor(random.between(0.1, 6) * HOUR_MS)
  await operator.change({ kind: 'drop', name }, ({ keyspaces }) =>
    keyspaces.every((each) => each.name !== name),
  )
}
