/**
 * Tests value registers, the compare-and-set values that lock voters store, in scripted scenarios
 * in virtual time. test/simulations/swarm/seeds.slow.test.ts tests them under random failures.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import type { ValueCommand } from '../../src/locks/lock-event.ts'
import {
  MAX_TRACKED_WRITERS,
  MAX_REGISTER_VALUE_BYTES,
  VALUE_REGISTER_PREFIX,
} from '../../src/locks/lock.ts'
import { ENCRYPTION_OVERHEAD_BYTES } from '../../src/gossip/dissemination/message-sender.ts'
import { bootstrapCluster } from '../cluster/simulated/ring-helpers.ts'
import { nth } from '../gossip/simulated/cluster-helpers.ts'
import { LockCluster, type LockEventOfKind } from './lock-cluster.ts'

const NAME = `${VALUE_REGISTER_PREFIX}shop`

type RegisterRequest =
  | Omit<Extract<ValueCommand, { kind: 'lock.read' }>, 'query' | 'name'>
  | Omit<Extract<ValueCommand, { kind: 'lock.write' }>, 'query' | 'name'>

class RegisterCluster extends LockCluster {
  private queries = 0

  submit(by: string, request: RegisterRequest, name = NAME): number {
    const query = ++this.queries
    this.world.sendCommand(this.host(by), { ...request, query, name })
    return query
  }

  findResponse(query: number): LockEventOfKind<'lock.text' | 'lock.unanswered'> | undefined {
    for (const { event } of this.world.events)
      if (event.kind === 'lock.text' || event.kind === 'lock.unanswered')
        if (event.query === query) return event
    return undefined
  }

  /** Submits a request and advances time until it succeeds. */
  submitAndWait(by: string, request: RegisterRequest, name = NAME): LockEventOfKind<'lock.text'> {
    const query = this.submit(by, request, name)
    this.world.until(() => this.findResponse(query) !== undefined, 5000, 1)
    const response = assertDefined(this.findResponse(query), 'a response')
    if (response.kind === 'lock.unanswered')
      throw new Error(`too few voters responded (${response.why})`)
    return response
  }

  /**
   * Partitions the network into groups.
   * @param groups each a space-separated list of agent names
   */
  connectOnly(...groups: readonly string[]): void {
    this.world.network.passes = (from, to) =>
      groups.some((group) => group.includes(from.name) && group.includes(to.name))
  }

  read(by: string): LockEventOfKind<'lock.text'> {
    return this.submitAndWait(by, { kind: 'lock.read', seen: 0, waits: false })
  }

  write(by: string, after: number, text: string): LockEventOfKind<'lock.text'> {
    return this.submitAndWait(by, { kind: 'lock.write', after, text })
  }
}

test('a register write succeeds only with the token of the current value', () => {
  const cluster = new RegisterCluster(5, 3)
  expect(cluster.read('n5')).toMatchObject({ token: 0, text: null })
  const first = cluster.write('n4', 0, 'one')
  expect(first).toMatchObject({ made: true, text: 'one' })
  expect(cluster.write('n1', 0, 'other')).toMatchObject({ made: false, text: 'one' })
  const second = cluster.write('n1', first.token, 'two')
  expect(second.token).toBeGreaterThan(first.token)
  for (const by of ['n1', 'n2', 'n4', 'n5'])
    expect(cluster.read(by)).toMatchObject({ token: second.token, text: 'two' })
})

test('a register survives a restart of all voters and voter changes, and is not listed as a lock', () => {
  const cluster = new RegisterCluster(6, 3)
  const { world } = cluster
  const long = 'é'.repeat(MAX_REGISTER_VALUE_BYTES / 2)
  const { token } = cluster.write('n1', 0, long)
  for (const host of world.hosts) world.crash(host)
  for (const host of world.hosts) world.start(host)
  world.run(5000)
  for (const names of [['n4'], ['n2', 'n5', 'n6']]) {
    world.configurations.reconfigure(world.getHostIds(names))
    world.broadcastRecord()
    world.run(2000)
    for (const { hostId, node } of world.hosts)
      if (world.configurations.recordTransfer(hostId, node?.locks.transferredEpoch ?? 0))
        world.broadcastRecord()
    expect(world.configurations.newest.before).toEqual([])
  }
  expect(cluster.read('n1')).toMatchObject({ token, text: long })
  const lock = cluster.acquire('n1', 'a lock')
  cluster.waitForGrant(lock)
  world.sendCommand(cluster.host('n1'), {
    kind: 'lock.list',
    query: 1000,
    after: '',
    prefix: '',
    most: 1,
  })
  world.run(1000)
  const listed = world.events.flatMap(({ event }) => (event.kind === 'lock.listed' ? [event] : []))
  expect(listed.flatMap(({ locks }) => locks.map(({ name }) => name))).toEqual(['a lock'])
})

test('a blocking read returns as soon as a write commits, even with one voter down', () => {
  const cluster = new RegisterCluster(4, 3)
  const { world } = cluster
  const { token } = cluster.write('n4', 0, 'one')
  const blockingRead = cluster.submit('n1', { kind: 'lock.read', seen: token, waits: true })
  world.run(3000)
  expect(cluster.findResponse(blockingRead)).toBeUndefined()
  world.crash(cluster.host('n3'))
  const writtenAt = world.now
  cluster.write('n2', token, 'two')
  world.until(() => cluster.findResponse(blockingRead) !== undefined, 1000, 1)
  expect(cluster.findResponse(blockingRead)).toMatchObject({ text: 'two' })
  expect(world.now - writtenAt).toBeLessThan(100)
})

test('a voter drops the long polls of agents that stopped polling, and keeps the others', () => {
  const cluster = new RegisterCluster(5, 1)
  const { world } = cluster
  const { token } = cluster.write('n1', 0, 'one')
  const poll = { kind: 'lock.read', seen: token, waits: true } as const
  for (const name of ['n2', 'n3', 'n4', 'n5']) cluster.submit(name, poll)
  world.run(120_000)
  const polls = ['n2', 'n3'].map((name) => cluster.submit(name, poll))
  world.run(100)

  const notified = new Set<string>()
  world.network.passes = (_, to) => {
    if (to.name !== 'n1') notified.add(to.name)
    return true
  }
  cluster.write('n1', token, 'two')
  world.run(100)

  expect(notified).toEqual(new Set(['n2', 'n3']))
  for (const query of polls) expect(cluster.findResponse(query)).toMatchObject({ text: 'two' })
})

test('a write whose replies were lost is reported as successful, even after later writes', () => {
  const cluster = new RegisterCluster(5, 3, { ttl: 300, usualTtl: 300 })
  const { world } = cluster
  const { token } = cluster.write('n4', 0, 'one')
  // Messages from n4 arrive, but n4 receives none.
  world.network.passes = (_, to) => to !== cluster.host('n4')
  const lost = cluster.submit('n4', { kind: 'lock.write', after: token, text: 'two' })
  world.run(100)
  const second = cluster.read('n5')
  expect(second.text).toBe('two')
  cluster.write('n5', second.token, 'three')
  expect(cluster.findResponse(lost)).toBeUndefined()
  // Restart the voters so that they do not retransmit their earlier replies.
  for (const voter of ['n1', 'n2', 'n3'].map((name) => cluster.host(name))) {
    world.crash(voter)
    world.start(voter)
  }
  world.network.passes = () => true
  world.run(2000)
  expect(cluster.findResponse(lost)).toMatchObject({ made: true, text: 'three' })
})

test('a value that a majority has not yet persisted is never returned by a read', () => {
  const cluster = new RegisterCluster(4, 3)
  for (const name of ['n1', 'n2']) cluster.host(name).diskMode = 'hangs'
  const writeQuery = cluster.submit('n3', { kind: 'lock.write', after: 0, text: 'one' })
  cluster.world.run(50)
  const readQuery = cluster.submit('n4', { kind: 'lock.read', seen: 0, waits: false })
  cluster.world.run(4000)
  for (const query of [writeQuery, readQuery])
    expect(cluster.findResponse(query)).toMatchObject({ kind: 'lock.unanswered' })
})

test('a value whose disk writes failed is written again by the next read', () => {
  const cluster = new RegisterCluster(4, 3)
  for (const name of ['n1', 'n2']) cluster.host(name).diskMode = 'fails'
  const failedWrite = cluster.submit('n3', { kind: 'lock.write', after: 0, text: 'one' })
  cluster.world.run(4000)
  expect(cluster.findResponse(failedWrite)).toMatchObject({ kind: 'lock.unanswered' })
  for (const name of ['n1', 'n2']) cluster.host(name).diskMode = 'works'
  expect(cluster.read('n4')).toMatchObject({ text: 'one' })
})

test('without a majority, reads and writes fail with the reason "majority"', () => {
  const cluster = new RegisterCluster(4, 3)
  for (const name of ['n1', 'n2']) cluster.world.crash(cluster.host(name))
  const queries = [
    cluster.submit('n4', { kind: 'lock.read', seen: 0, waits: false }),
    cluster.submit('n4', { kind: 'lock.write', after: 0, text: 'one' }),
  ]
  cluster.world.run(4000)
  for (const query of queries)
    expect(cluster.findResponse(query)).toMatchObject({ kind: 'lock.unanswered', why: 'majority' })
})

test('a register write fails at once, with no other effect, on a node without a ring', () => {
  const { world } = bootstrapCluster(3, { seed: 3 })
  const first = world.add('outsider')
  world.start(first, [])
  const results = first.node?.command(
    { kind: 'lock.write', query: 1, name: NAME, after: 0, text: 'one' },
    world.now,
  )
  expect(results).toEqual([
    { kind: 'event', event: { kind: 'lock.unanswered', query: 1, why: 'ring' } },
  ])
})

test("every concurrent writer learns its outcome, even with more writers than the register's history holds", () => {
  const agents = MAX_TRACKED_WRITERS + 16
  const cluster = new RegisterCluster(agents, 5)
  const { world } = cluster
  const names = world.hosts.map(({ name }) => name)
  let after = 0
  for (const by of names) after = cluster.write(by, after, by).token
  const queries = names.map((by) => cluster.submit(by, { kind: 'lock.write', after, text: by }))
  const getResponses = (): ReturnType<typeof cluster.findResponse>[] =>
    queries.map((each) => cluster.findResponse(each))
  world.until(() => !getResponses().includes(undefined), 10_000, 10)
  const results = getResponses().map((each) => (each?.kind === 'lock.text' ? each.made : each?.why))
  expect(results.sort()).toEqual([...names.slice(1).map(() => false), true])
})

test('a read stays valid if most new voters copied an uncommitted write from a single previous voter', () => {
  const cluster = new RegisterCluster(8, 3)
  const { world } = cluster
  const { token } = cluster.write('n7', 0, 'one')
  world.run(100)
  // Two writes each reach one voter and time out.
  cluster.connectOnly('n7 n1')
  cluster.submit('n7', { kind: 'lock.write', after: token, text: 'lower' })
  world.run(7000)
  cluster.connectOnly('n8 n2 n3')
  world.network.onSent = ({ bytes }) => {
    if (Buffer.from(bytes).includes('higher')) cluster.connectOnly('n8 n2')
  }
  cluster.submit('n8', { kind: 'lock.write', after: token, text: 'higher' })
  world.run(7000)
  world.network.onSent = undefined
  cluster.connectOnly('n4 n5 n1 n3', 'n6 n2 n3')
  world.configurations.reconfigure(world.getHostIds(['n4', 'n5', 'n6']))
  world.broadcastRecord()
  world.run(2000)
  cluster.connectOnly('n7 n4 n5')
  const seen = cluster.read('n7')
  cluster.connectOnly('n8 n5 n6')
  expect(cluster.read('n8')).toMatchObject({ token: seen.token, text: seen.text })
})

test('a blocking read returns the new value even if a write on the same agent lost the race', () => {
  const cluster = new RegisterCluster(5, 3)
  const { world } = cluster
  const { token } = cluster.write('n1', 0, 'one')
  world.run(100)
  const blockingRead = cluster.submit('n5', { kind: 'lock.read', seen: token, waits: true })
  world.run(100)
  const first = cluster.submit('n4', { kind: 'lock.write', after: token, text: 'two' })
  world.run(0.5)
  const second = cluster.submit('n5', { kind: 'lock.write', after: token, text: 'other' })
  world.run(1000)
  expect([first, second].map((query) => cluster.findResponse(query))).toMatchObject([
    { made: true },
    { made: false },
  ])
  expect(cluster.findResponse(blockingRead)).toMatchObject({ text: 'two' })
})

test('a first write accepted by one voter is not reported as failed if it can still be read after the other voters restart', () => {
  const cluster = new RegisterCluster(5, 3, { ttl: 300, usualTtl: 300 })
  const { world } = cluster
  const [first, ...others] = world.configurations.newest.voters.map((id) =>
    assertDefined(
      world.hosts.find(({ hostId }) => hostId === id),
      'a voter',
    ),
  )
  const writer = cluster.host('n4')
  const rival = cluster.host('n5')
  world.network.onSent = ({ bytes }) => {
    if (Buffer.from(bytes).includes('first text'))
      world.network.passes = (from, to) => from !== writer || to === first
  }
  const writeQuery = cluster.submit('n4', { kind: 'lock.write', after: 0, text: 'first text' })
  world.run(1100)
  world.network.onSent = undefined
  // The rival takes the writer's turn at the first voter, misses its reply, and finds no value at
  // the other voters.
  world.network.passes = (from, to) => from !== writer && (from !== first || to !== rival)
  const rivalWrite = cluster.submit('n5', { kind: 'lock.write', after: 1000, text: 'other' })
  world.run(20)
  world.network.passes = (from, to) => from !== writer && from !== first && to !== first
  world.until(() => cluster.findResponse(rivalWrite) !== undefined, 1000, 1)
  world.crash(rival)
  world.network.passes = () => true
  world.until(() => cluster.findResponse(writeQuery) !== undefined, 3000, 1)
  for (const voter of others) {
    world.crash(voter)
    world.start(voter)
  }
  world.run(500)
  world.network.passes = (from) => from !== others[0]
  expect(cluster.findResponse(writeQuery)).toMatchObject({
    made: cluster.read('n4').text === 'first text',
  })
})

test('a ballot promised to one agent before a voter change is not promised to another after it', () => {
  const cluster = new RegisterCluster(6, 3)
  const { world } = cluster
  const reconfigure = (...names: readonly string[]): void => {
    world.configurations.reconfigure(world.getHostIds(names))
    world.broadcastRecord()
    world.run(2000)
    for (const { hostId, node } of world.hosts)
      if (world.configurations.recordTransfer(hostId, node?.locks.transferredEpoch ?? 0))
        world.broadcastRecord()
  }
  const writeUntilTimeout = (by: string, text: string): void => {
    cluster.submit(by, { kind: 'lock.write', after: token, text })
    world.run(7000)
  }
  const { token } = cluster.write('n6', 0, 'one')
  for (const by of ['n4', 'n5']) cluster.read(by)
  cluster.connectOnly('n4 n1', 'n5 n2')
  for (const by of ['n4', 'n5']) writeUntilTimeout(by, 'never chosen')
  cluster.connectOnly('n5 n2 n3')
  world.network.onSent = ({ bytes }) => {
    if (Buffer.from(bytes).includes('given up')) cluster.connectOnly('n5 n3')
  }
  writeUntilTimeout('n5', 'given up')
  world.network.onSent = undefined
  world.crash(cluster.host('n3'))
  cluster.connectOnly('n1 n2 n3 n4')
  reconfigure('n1')
  expect(cluster.write('n4', token, 'two')).toMatchObject({ made: true })
  reconfigure('n1', 'n2', 'n3')
  world.start(cluster.host('n3'))
  world.run(5000)
  expect(cluster.read('n3').text).toBe('two')
})

test('a voter with an uncommitted write wakes a blocking read only once', () => {
  const cluster = new RegisterCluster(5, 3)
  const { world } = cluster
  const { token } = cluster.write('n4', 0, 'one')
  world.run(100)
  // n2 misses the second write, and only n3 receives the third.
  cluster.connectOnly('n4 n1 n3')
  const seen = cluster.write('n4', token, 'two').token
  world.run(4000)
  cluster.connectOnly('n4 n3')
  cluster.submit('n4', { kind: 'lock.write', after: seen, text: 'given up' })
  world.run(7000)
  // This read runs a ballot that brings n1 and n2 into agreement.
  cluster.connectOnly('n5 n1 n2')
  expect(cluster.read('n5').text).toBe('two')
  world.run(4000)
  world.network.passes = () => true
  expect(cluster.submitAndWait('n5', { kind: 'lock.read', seen, waits: true }).token).toBe(seen)
  const blockingRead = cluster.submit('n5', { kind: 'lock.read', seen, waits: true })
  world.run(3000)
  expect(cluster.findResponse(blockingRead)).toBeUndefined()
})

test('a write with a token from before a recovery fails and returns the empty value', () => {
  const cluster = new RegisterCluster(5, 3)
  for (const by of ['n4', 'n5'])
    expect(cluster.write(by, 7, 'late')).toMatchObject({ made: false, token: 0, text: '' })
})

test("the fragments of a node's large write leave room for encryption", () => {
  const maxDatagramBytes = 1000
  const { world, hosts } = bootstrapCluster(3, { seed: 1, settings: { maxDatagramBytes } })
  world.run(10_000)
  let largest = 0
  world.network.onSent = ({ bytes, via }) => {
    if (via === 'datagram') largest = Math.max(largest, bytes.length)
  }
  const text = 'x'.repeat(5 * maxDatagramBytes)
  world.sendCommand(nth(hosts, 0), { kind: 'lock.write', query: 1, name: NAME, after: 0, text })
  world.run(1000)
  expect(world.events.map(({ event }) => event)).toContainEqual(
    expect.objectContaining({ kind: 'lock.text', made: true }),
  )
  expect(largest + ENCRYPTION_OVERHEAD_BYTES).toBeLessThanOrEqual(maxDatagramBytes)
})
