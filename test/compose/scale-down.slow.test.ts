/** Takes real agents out of their ring through the library alone. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { Client } from '../../src/client/client.ts'
import type { Agent } from '../../src/compose/agent.ts'
import { setUpAgentFixture } from '../agent/agent-fixture.ts'
import { until } from '../harness/until.ts'

// The longest lease, so that a paused process keeps its shards.
const { start } = setUpAgentFixture({ api: 'off', proposerDelay: 100, lockTtl: 60_000 })

afterEach(() => void jest.restoreAllMocks())

async function formRing(size: number, settings = {}): Promise<[Agent, ...Agent[]]> {
  const first = await start('n1', { expect: size, ...settings })
  const all: [Agent, ...Agent[]] = [first]
  for (let i = 2; i <= size; i++)
    all.push(await start(`n${i}`, { expect: size, seeds: [first.address], ...settings }))
  for (const agent of all) await until(() => agent.node.status(agent.now()).epoch !== null)
  await (await first.lock('formed')).release()
  return all
}

test('after two of five instances leave at once, locks survive a stop of a third', async () => {
  const [first, ...others] = await formRing(5)
  const leavers = others.splice(2)
  await Promise.all(leavers.map((agent) => agent.decommission()))
  await Promise.all(leavers.map((agent) => agent.ended))
  await until(() => first.ring().members.length === 3)
  await others[0]?.stop()
  await (await first.lock('after')).release()

  const emitWarning = jest.spyOn(process, 'emitWarning').mockReturnValue()
  const restarted = await start('n5', { seeds: [first.address] })
  await restarted.ready
  expect(emitWarning.mock.calls).toEqual([[expect.stringContaining('n5'), expect.anything()]])
  await restarted.decommission()
})

test('if both instances leave at once, the refused one serves all shards again', async () => {
  const agents = await formRing(2)
  const stopping = new Set<Agent>()
  const join = async (agent: Agent) => {
    // Neither requests its change before both have passed the early check.
    const stop = async (): Promise<void> => {
      stopping.add(agent)
      await until(() => stopping.size === 2)
    }
    const barrier = await agent.share(agent.name, { parts: 1, stop })
    await until(() => barrier.own.length === 1)
    return agent.share('rooms', { parts: 4, answer: (_part, _key, bytes) => bytes })
  }
  const groups = await Promise.all(agents.map(join))
  const outcomes = await Promise.allSettled(agents.map((agent) => agent.decommission()))
  const refused = outcomes.findIndex(({ status }) => status === 'rejected')
  expect(outcomes[refused]).toMatchObject({ reason: { code: 'change.refused' } })
  const request = Uint8Array.of(7)
  expect(await groups[refused]?.ask('lobby', request, { wait: Infinity })).toEqual(request)
  await until(() => groups[refused]?.own.length === 4)
})

test('an instance reports that its only seed has left', async () => {
  const [first, second] = await formRing(2)
  const reported: unknown[] = []
  second?.on('seed.departed', ({ details }) => reported.push(details.seeds))
  await first.decommission()
  await until(() => reported.length > 0)
  expect(reported).toEqual([[first.address]])
})

test('errors name the voters that are down, and another instance can remove them', async () => {
  const [first, ...others] = await formRing(3)
  await expect(first.remove(['n2'])).rejects.toMatchObject({ code: 'change.refused' })
  await expect(first.remove(['n9'])).rejects.toMatchObject({ code: 'node.unknown' })

  for (const agent of others) await agent.stop()
  await until(() => first.members().filter(({ liveness }) => liveness === 'down').length === 2)
  const stuck = await first.share('stuck', { parts: 1 })
  await expect(stuck.ask('lobby', new Uint8Array(), { wait: 50 })).rejects.toMatchObject({
    code: 'share.late',
    message: expect.stringMatching(/n2.*n3|n3.*n2/),
  })

  const emitWarning = jest.spyOn(process, 'emitWarning').mockReturnValue()
  const waiting = new AbortController()
  const aborted = first.remove(['n3'], { signal: waiting.signal }).catch((error: unknown) => error)
  const removal = first.remove(['n3'])
  await until(() => emitWarning.mock.calls.length > 0)
  waiting.abort('enough')
  expect(await aborted).toBe('enough')
  await start('n2', { seeds: [first.address] })
  await removal
  expect(first.ring().members.length).toBe(2)
})

test('an abort or a stop ends the wait of a decommission that the ring cannot decide', async () => {
  const [first, ...others] = await formRing(2)
  await others[0]?.stop()
  await until(() => first.members().some(({ liveness }) => liveness === 'down'))
  const emitWarning = jest.spyOn(process, 'emitWarning').mockReturnValue()
  const waiting = new AbortController()
  const aborted = first.decommission({ signal: waiting.signal }).catch((error: unknown) => error)
  const outcome = first.decommission().catch((error: unknown) => error)
  await until(() => emitWarning.mock.calls.length > 0)
  waiting.abort('enough')
  expect(await aborted).toBe('enough')
  await first.stop()
  expect(await outcome).toMatchObject({ code: 'agent.stopped' })
})

test('a keyspace keeps its replicas unless forced, and `stop` can still write to it', async () => {
  const agents = await formRing(3, { kv: true, api: '127.0.0.1:0' })
  const connect = (agent: Agent) => new Client({ agents: agent.api })
  for (const agent of agents) await connect(agent).ensureKeyspace('rooms', { dc1: 2 })

  const outcomes = await Promise.allSettled(agents.slice(1).map((agent) => agent.decommission()))
  expect(outcomes.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: { code: 'change.refused' } },
  ])
  const [first] = agents
  const refused = agents[1 + outcomes.findIndex(({ status }) => status === 'rejected')] ?? first

  const saved: string[] = []
  const saveOnStop = async (agent: Agent) => {
    const stop = async (): Promise<void> => {
      await connect(agent).put('rooms', agent.name, 'state', { level: 'ONE' })
      saved.push(agent.name)
    }
    const share = await agent.share(agent.name, { parts: 1, stop })
    await until(() => share.own.length === 1)
    return share
  }
  const share = await saveOnStop(refused)
  await expect(refused.decommission()).rejects.toMatchObject({ code: 'change.refused' })
  expect(share.own).toEqual([0])
  await refused.decommission({ force: true })
  await until(() => first.ring().members.length === 1)
  const row = await connect(first).get('rooms', refused.name, { level: 'ONE' })
  expect(row.value).toBe('state')
  await expect(first.decommission({ force: true })).rejects.toMatchObject({
    code: 'change.refused',
  })

  await saveOnStop(first)
  await first.stop()
  expect(saved).toEqual([refused.name, first.name])
})
