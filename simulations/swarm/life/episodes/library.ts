/** The episodes in which an application uses the locks, channels and shards of its agent. */
import { assert, at } from '../../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { MAX_SESSION_TTL_MS } from '../../../../src/locks/timing.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import {
  getApplicationAgent,
  VirtualAgent,
  type ApplicationAgent,
} from '../../ring/simulated-parts/virtual-agent.ts'
import type { LifeOperator } from '../life-operator.ts'
import type { LivingCluster } from '../living-cluster.ts'

const LOCKS_PER_EPISODE = 20
const ELECTIONS_PER_EPISODE = 3
const JOBS_PER_EPISODE = 3
const SHARDS = 4
/** The default note has the process ID, which differs between runs. */
const NOTE = { note: 'life' }
const MESSAGE = encodeUtf8('work')

/** Jobs take and release a lock of a new name each, or lead under one. */
export async function churnLocks(operator: LifeOperator): Promise<void> {
  const { cluster } = operator
  for (let i = 0; i < LOCKS_PER_EPISODE; i++) {
    const name = `lock${operator.takeNumber()}`
    const host = i % 2 === 0 ? cluster.observedAgent : operator.pickMember()
    await runAt(cluster, [host], 'a lock that nobody holds', async (agent, _, signal) => {
      const lock = await agent.lock(name, { ...NOTE, signal })
      await lock.release()
    })
  }
  for (let i = 0; i < ELECTIONS_PER_EPISODE; i++) {
    const name = `leader${operator.takeNumber()}`
    await runAt(cluster, [cluster.observedAgent], 'an election', (agent) => {
      const campaign = new AbortController()
      return agent.lead(name, () => campaign.abort(), { ...NOTE, signal: campaign.signal })
    })
  }
}

/** The observed agent holds a lock while an action runs, which must not jump. It must not lose the lock. */
export async function holdLock(
  operator: LifeOperator,
  action: () => Promise<unknown>,
): Promise<void> {
  const { cluster } = operator
  const name = `held${operator.takeNumber()}`
  const hosts = [cluster.observedAgent]
  const locks = await runAt(cluster, hosts, 'a lock', (agent) => agent.lock(name, NOTE))
  await action()
  cluster.locksHeldThroughChanges++
  for (const lock of locks) {
    if (lock.signal.aborted) cluster.ring.reportViolation('waits', `${name} was lost`)
    await runAt(cluster, hosts, 'a release', () => lock.release())
  }
}

/** Each job opens a channel and a group of shards with a new name at three agents, uses them, and closes them. */
export async function runJobs(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  for (let i = 0; i < JOBS_PER_EPISODE; i++) {
    const name = `job${operator.takeNumber()}`
    const hosts = [cluster.observedAgent, ...random.sample(operator.stoppable, 2)]
    const end = cluster.causes.begin('change', ...hosts.map((host) => host.name))
    const uses = await runAt(cluster, hosts, 'the start of a job', async (agent) => ({
      channel: agent.channel(name, { answer: (bytes) => bytes }),
      group: await agent.share(name, { parts: SHARDS, answer: (_part, _key, bytes) => bytes }),
    }))
    await cluster.expectWithin(cluster.bounds.settling, 'the discovery of a channel', () =>
      uses.every(({ channel }) => channel.others.length === hosts.length - 1),
    )
    await runAt(cluster, hosts, 'the work of a job', async (_, index) => {
      const { channel, group } = at(uses, index)
      for (const { hostId } of channel.others) await channel.send(hostId, MESSAGE)
      for (let key = 0; key < SHARDS; key++) await group.ask(`${name}-${key}`, MESSAGE)
    })
    await runAt(cluster, hosts, 'the end of a job', async (_, index) => {
      const { channel, group } = at(uses, index)
      channel.close()
      await group.close()
    })
    end()
  }
}

/**
 * Runs a task in the process of each host, and waits for all. An error fails the life. The signal
 * lasts as long as the agent, so a listener that stays on it counts as a leak.
 */
async function runAt<Result>(
  cluster: LivingCluster,
  hosts: readonly VirtualHost[],
  what: string,
  task: (agent: ApplicationAgent, index: number, signal: AbortSignal) => Promise<Result>,
): Promise<Result[]> {
  let running = hosts.length
  const tasks = hosts.map(({ agent }, index) => {
    assert(agent instanceof VirtualAgent, 'a running agent')
    return new Promise<Result>((resolve) => {
      agent.process.time.after(0, () =>
        resolve(task(getApplicationAgent(agent), index, agent.scope.signal)),
      )
      agent.process.markRunnable()
    }).finally(() => running--)
  })
  // The first voters of an ephemeral ring wait out the leases of an earlier one.
  await cluster.expectWithin(
    MAX_SESSION_TTL_MS + cluster.bounds.settling,
    what,
    () => running === 0,
  )
  return Promise.all(tasks)
}
