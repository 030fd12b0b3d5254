/** Tests the API for applications that embed an agent. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf, runAgent, type Agent, type AgentSettings } from '../../src/index.ts'
import { awaitWithTimeout, until } from '../harness/until.ts'
import { freeAddress } from '../harness/ports.ts'

let base = ''
let agents: Agent[] = []

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-embedded-'))
  agents = []
})

afterEach(async () => {
  await Promise.all(agents.map((agent) => agent.stop('now')))
  await rm(base, { recursive: true, force: true })
})

async function startAgent(name: string, settings: AgentSettings = {}): Promise<Agent> {
  const defaults = { name, bind: '127.0.0.1:0', api: 'off', dataDir: join(base, name) }
  const agent = await runAgent({ ...defaults, probePeriod: 100, gossipPeriod: 50, ...settings })
  agents.push(agent)
  return agent
}

const countUpNodes = (agent: Agent): number =>
  agent.node.status(agent.now()).nodes.filter(({ liveness }) => liveness === 'up').length

test('joined resolves on meeting another agent, or immediately without seeds', async () => {
  const a = await startAgent('a')
  await a.joined
  const alone = await startAgent('itself', { bind: '127.0.0.1:0', seeds: [] })
  await alone.joined
  const b = await startAgent('b', { seeds: [a.address] })
  await b.joined
  expect(countUpNodes(b)).toBe(2)
})

test('members lists every agent with its liveness, and omits one that has left', async () => {
  const a = await startAgent('a')
  await a.joined
  const listMembers = () =>
    a
      .members()
      .map(({ name, liveness }) => `${name} ${liveness}`)
      .sort()
  expect(a.members()).toMatchObject([{ hostId: a.hostId, address: a.address, liveness: 'up' }])
  const b = await startAgent('b', { seeds: [a.address] })
  const c = await startAgent('c', { seeds: [a.address] })
  await Promise.all([b.joined, c.joined])
  await until(() => listMembers().join() === 'a up,b up,c up')
  await b.stop('drain')
  await until(() => listMembers().join() === 'a up,b down,c up')
  await c.stop('leave')
  await until(() => listMembers().length === 2)
  expect(listMembers()).toEqual(['a up', 'b down'])
})

test('joined resolves if another agent makes contact while seed resolution hangs', async () => {
  const hang = (): Promise<never> => new Promise(() => undefined)
  const defaults = {
    bind: '127.0.0.1:0',
    api: 'off',
    dataDir: join(base, 'a'),
    seeds: ['slow.test:1'],
    encryption: 'off',
  }
  const a = await runAgent(configurationOf(defaults), {
    resolver: { addresses: hang, services: hang },
  })
  agents.push(a)
  await startAgent('b', { seeds: [a.address], encryption: 'off' })
  await awaitWithTimeout(a.joined, 'joined')
})

test('joined rejects if the agent stops before reaching a seed', async () => {
  const joining = await startAgent('lonely', { seeds: [await freeAddress()] })
  await joining.ready
  const outcome = joining.joined.then(
    () => 'joined',
    (error: unknown) => String(error),
  )
  await joining.stop('now')
  expect(await outcome).toMatch(/stopped before/)
})

test('ownersOf lists the owners of a key, live nodes first', async () => {
  const a = await startAgent('a')
  const b = await startAgent('b', { seeds: [a.address] })
  const c = await startAgent('c', { seeds: [a.address] })
  await until(() =>
    agents.every((agent) => countUpNodes(agent) === 3 && agent.ring().members.length === 3),
  )
  const keys = Array.from({ length: 200 }, (_, i) => `key ${i}`)
  for (const key of keys) {
    const [first, ...others] = a.ownersOf(key)
    expect(first?.hostId).toBe(a.ring().ownerOfKey(key)?.id)
    expect(others).toHaveLength(2)
    expect(b.ownersOf(Buffer.from(key))).toEqual(a.ownersOf(key))
  }
  const keysOfC = keys.filter((key) => a.ownersOf(key)[0]?.name === 'c')
  expect(keysOfC.length).toBeGreaterThan(0)
  const down = new Promise((resolve) => a.on('member.down', resolve))
  await c.stop('drain')
  await down
  for (const key of keysOfC) {
    const owners = a.ownersOf(key)
    expect(owners.map(({ liveness }) => liveness)).toEqual(['up', 'up', 'down'])
    expect(a.ring().ownerOfKey(key)?.id).toBe(c.hostId)
  }
})

test('ownersOf rejects an unknown keyspace and suggests the closest name', async () => {
  const agent = await startAgent('a', { expect: 1 })
  await until(() => agent.node.status(agent.now()).epoch === 1)
  const replication = { kind: 'simple', factor: { all: 1, transient: 0 } } as const
  agent.command({ kind: 'intend', change: { kind: 'create', name: 'orders', replication } })
  await until(() => agent.node.status(agent.now()).epoch === 2)
  expect(agent.ownersOf('a', 'orders').map(({ name }) => name)).toEqual(['a'])
  expect(() => agent.ownersOf('a', 'order')).toThrow(/"order".* orders\?/)
})

test('an application can read custom cluster settings and is notified of changes', async () => {
  const a = await startAgent('a', { expect: 2 })
  const b = await startAgent('b', { expect: 2, seeds: [a.address] })
  await until(() => [a, b].every((agent) => agent.node.status(agent.now()).epoch === 1))
  const received = [a, b].map(
    (agent) =>
      new Promise((resolve) => {
        agent.on('ring.configured', ({ details }) => resolve([details, agent.settings()]))
      }),
  )
  const change = { kind: 'configure', name: 'app.schema', value: '7' } as const
  expect(a.command({ kind: 'intend', change })).toBeUndefined()
  const expected = [{ epoch: 2, names: ['app.schema'] }, { 'app.schema': '7' }]
  expect(await Promise.all(received)).toEqual([expected, expected])
})

test('invalid arguments throw, or only warn if released versions accepted them', async () => {
  for (const notSettings of [undefined, null, 'worker-1', []])
    await expect(runAgent(notSettings as never)).rejects.toThrow(TypeError)
  await expect(runAgent({ api: 'off', sede: 'b:1' } as never)).rejects.toThrow(RangeError)
  const agent = await startAgent('a', { expect: 1 })
  await expect(agent.lead('a', undefined as never)).rejects.toThrow(/function, not undefined/)
  await expect(agent.lock(17 as never)).rejects.toThrow('the number 17')
  const warnings = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  agent.on('member.dwon' as never, () => undefined)
  agent.on('member.up', undefined as never)()
  for (const key of [17, { id: 1 }, 'a\ud83d'])
    expect(() => agent.ownersOf(key as never)).toThrow(TypeError)
  const messages = warnings.mock.calls.map(([text]) => text)
  warnings.mockRestore()
  expect(messages).toEqual([
    expect.stringContaining('mean member.down?'),
    expect.stringContaining('not a function: undefined'),
  ])
})

test('a listener receives only its event type, until it unsubscribes', async () => {
  const a = await startAgent('a')
  const received: string[] = []
  const unsubscribe = a.on('member.up', ({ event, node, details }) => {
    received.push(`${event} ${node} ${details.address}`)
  })
  await a.ready
  const b = await startAgent('b', { seeds: [a.address] })
  await until(() => received.length === 2)
  unsubscribe()
  await startAgent('c', { seeds: [a.address] })
  await until(() => countUpNodes(a) === 3)
  expect(received).toEqual([`member.up a ${a.address}`, `member.up b ${b.address}`])
})

test('stop defaults to drain and rejects an invalid mode without stopping', async () => {
  const agent = await startAgent('a')
  await agent.ready
  const stopModes: string[] = []
  agent.on('agent.stopping', ({ details }) => stopModes.push(details.how))
  await expect(agent.stop('SIGTERM' as 'now')).rejects.toThrow(TypeError)
  await agent.stop()
  await agent.ended
  expect(stopModes).toEqual(['drain'])
})
