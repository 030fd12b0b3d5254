/** Tests shard groups over real agents without a data store. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Registry as SuccessorRegistry } from '@prometheus-io/client'
import { Gauge, Registry, type OpenMetricsContentType } from 'prom-client'
import {
  configurationOf,
  runAgent,
  type Agent,
  type AgentSettings,
  type Share,
} from '../../../src/index.ts'
import { deferred } from '../../../src/agent/system/deferred.ts'
import { until } from '../../harness/until.ts'

const SHARD_COUNT = 256

let base = ''
let agents: Agent[] = []
/**
 * The owner of each shard between `start` and `stop`. The next list records shards that had two
 * owners.
 */
let owners: Map<number, string>
let ownershipConflicts: string[]

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-share-'))
  agents = []
  owners = new Map()
  ownershipConflicts = []
})

afterEach(async () => {
  await Promise.all(agents.map((agent) => agent.stop('now')))
  await rm(base, { recursive: true, force: true })
})

async function startAgent(name: string, settings: AgentSettings = {}): Promise<Agent> {
  const seeds = agents.slice(0, 1).map(({ address }) => address)
  const defaults = {
    name,
    bind: '127.0.0.1:0',
    api: 'off',
    dataDir: join(base, name),
    seeds,
    expect: 3,
  }
  // The longest lease, so that a paused process keeps its shards.
  const timing = { probePeriod: 100, gossipPeriod: 50, proposerDelay: 100, lockTtl: 60_000 }
  const agent = await runAgent(configurationOf({ ...defaults, ...timing, ...settings }))
  agents.push(agent)
  return agent
}

function joinGroup(agent: Agent): Promise<Share> {
  const { name } = agent
  return agent.share('rooms', {
    parts: SHARD_COUNT,
    start: (shard) => {
      const other = owners.get(shard)
      if (other !== undefined) ownershipConflicts.push(`${shard}: ${other}, ${name}`)
      owners.set(shard, name)
    },
    stop: (shard) => void owners.delete(shard),
    answer: (_shard, key) => new TextEncoder().encode(`${name} has ${key}`),
  })
}

function isFullyAssigned(shares: readonly Share[]): boolean {
  const ownedShards = shares.flatMap((share) => share.own)
  return ownedShards.length === SHARD_COUNT && shares.every((share) => share.own.length > 0)
}

test("a failing answer or start callback is named in the requester's error", async () => {
  const agent = await startAgent('a', { expect: 1 })
  const silent = await agent.share('silent', { parts: 1, answer: () => undefined as never })
  const request = silent.ask('lobby', new Uint8Array())
  await expect(request).rejects.toMatchObject({
    code: 'share.failed',
    message: expect.stringMatching(/`answer`.* undefined/),
  })
  const start = jest.fn(() => Promise.reject(new Error('no disk')))
  const broken = await agent.share('broken', { parts: 1, start })
  await until(() => start.mock.calls.length > 0)
  const timedOut = broken.ask('lobby', new Uint8Array(), { wait: 500 })
  await expect(timedOut).rejects.toMatchObject({
    code: 'share.late',
    message: expect.stringMatching(/`start`.* 0 .*no disk/),
  })
  await agent.stop('now')
  await expect(agent.share('late', { parts: 1 })).rejects.toMatchObject({ code: 'share.closed' })
})

test('without a log, a callback that fails causes one process warning', async () => {
  const agent = await startAgent('a', { expect: 1 })
  const stop = (): Promise<never> => Promise.reject(new Error('no disk'))
  const share = await agent.share('unsaved', { parts: 4, stop })
  await until(() => share.own.length === 4)
  const warned = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  await agent.stop('drain')
  const warnings = warned.mock.calls.filter(([text]) => String(text).includes('unsaved'))
  warned.mockRestore()
  expect(warnings).toEqual([
    [expect.stringMatching(/`stop` of shard \d.*no disk/), { type: 'MurmurationWarning' }],
  ])
})

test('metrics report held locks and owned shards, also without an API', async () => {
  const agent = await startAgent('a', { expect: 1 })
  const share = await agent.share('rooms', { parts: 4 })
  await until(() => share.own.length === 4)
  const lock = await agent.lock('report')
  const metrics = await agent.metrics()
  for (const line of [
    'murmur_locks_held 5',
    'murmur_locks_granted_total 5',
    'murmur_locks_lost_total 0',
    'murmur_shards_owned{group="rooms"} 4',
    'murmur_shards_acquired_total{group="rooms"} 4',
  ])
    expect(metrics.split('\n')).toContain(line)
  await lock.release()
  expect(await agent.metrics()).toContain('murmur_locks_held 4\n')

  const registry = new Registry()
  new Gauge({ name: 'own', help: 'of the program', registers: [registry] }).set(1)
  await agent.registerMetrics(registry)
  const relevantLines = (text: string): string[] =>
    text
      .split('\n')
      .filter((line) => /^#|_(locks|parts)_/.test(line))
      .sort()
  const expectedLines = relevantLines(
    `${await agent.metrics()}# HELP own of the program\n# TYPE own gauge\n`,
  )
  expect(relevantLines(await registry.metrics())).toEqual(expectedLines)
  await agent.lock('another')
  expect(await registry.metrics()).toContain('murmur_locks_held 5\n')
  await expect(agent.registerMetrics(registry)).rejects.toThrow('has the metrics of an agent')
  const successor = new SuccessorRegistry()
  await agent.registerMetrics(successor)
  expect(await successor.metrics()).toContain('murmur_locks_held 5\n')
  const openMetricsRegistry = new Registry<OpenMetricsContentType>()
  openMetricsRegistry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE)
  await agent.registerMetrics(openMetricsRegistry)
  expect(await openMetricsRegistry.metrics()).toContain(
    '\n# TYPE murmur_locks_granted counter\nmurmur_locks_granted_total 6\n',
  )
})

test('a new agent takes over its shards, and a drained agent hands over all of its own', async () => {
  const shares: Share[] = []
  for (const name of ['a', 'b', 'c']) shares.push(await joinGroup(await startAgent(name)))
  await until(() => isFullyAssigned(shares))
  shares.push(await joinGroup(await startAgent('d')))
  await until(() => isFullyAssigned(shares))
  expect(ownershipConflicts).toEqual([])
  const responses = await Promise.all(shares.map((share) => share.ask('lobby', new Uint8Array())))
  expect(new Set(responses.map((response) => new TextDecoder().decode(response))).size).toBe(1)

  const [a] = agents
  await a?.stop('drain')
  await until(() => isFullyAssigned(shares.slice(1)))
  expect(ownershipConflicts).toEqual([])
})

test.each([false, true])(
  'a stopping agent answers the calls that it has received (ephemeral: %s)',
  async (ephemeral) => {
    const a = await startAgent('a', { expect: 1, ephemeral })
    await a.joined
    const b = await startAgent('b', { expect: 1, ephemeral })
    await b.joined
    const received = deferred<undefined>()
    const answer = deferred<Uint8Array>()
    b.channel('jobs', { answer: () => (received.resolve(undefined), answer.promise) })
    const jobs = a.channel('jobs')
    await until(() => jobs.others.length === 1)
    const reply = jobs.send(b.hostId, new Uint8Array(), { wait: 60_000 })
    reply.catch(() => undefined)
    await received.promise
    const stopped = b.stop('drain')
    await until(() => jobs.others.length === 0)
    answer.resolve(Uint8Array.of(7))
    expect([...(await reply)]).toEqual([7])
    await stopped
  },
)
