/**
 * Tests the incremental service catalogue: it rereads only members that changed, and misses no kind
 * of change.
 */
import { afterEach, expect, jest, test } from '@jest/globals'
import { setImmediate as turn } from 'node:timers/promises'
import {
  SERVICES_METADATA_KEY,
  UNHEALTHY_SERVICES_METADATA_KEY,
} from '../../../src/base/metadata-keys.ts'
import { World } from '../../../simulations/engine/world.ts'
import { toEventPayload } from '../../../src/agent/events/events.ts'
import { Catalogue } from '../../../src/features/services/agent/catalogue.ts'
import { handleDiscoveryCall } from '../../../src/features/consul/agent/discovery.ts'
import { noServices } from './no-services.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { isLockEvent } from '../../../src/locks/lock-event.ts'
import { encodeServices } from '../../../src/reports/metadata/service-metadata.ts'
import { encodeServiceHealth } from '../../../src/reports/metadata/service-health-metadata.ts'
import { listClusterServices, REJOIN_MS } from '../../../src/reports/service-instances.ts'
import { createTestScope } from '../../agent/test-scope.ts'

const WEB = { id: 'web', name: 'web', host: '', port: 80, tags: [], texts: [] }

afterEach(() => {
  jest.restoreAllMocks()
  jest.useRealTimers()
})

/** Creates four simulated nodes and a catalogue on the first. */
function createFixture() {
  const world = new World({ seed: 1 })
  world.boot(4)
  world.run(1000)
  const node = assertDefined(world.host('n1').node, 'the first node')
  const events: string[] = []
  const catalogue = new Catalogue({
    scope: createTestScope(),
    node,
    emit: (event, details, about) =>
      events.push(`${about?.name} ${'state' in details ? String(details.state) : event}`),
  })
  world.onEvent = ({ by, event }) => {
    if (by === 'n1' && !isLockEvent(event)) catalogue.handleMemberEvent(toEventPayload(event))
  }
  const publish = (name: string, key: string, value: Uint8Array | null): void =>
    world.sendCommand(world.host(name), { kind: 'publish', key, value })
  /** Runs the cluster, then returns the new events and whether the services' index grew. */
  const runAndCollect = async () => {
    const index = catalogue.getIndex('services')
    world.run(2000)
    await turn()
    const expected = listClusterServices(node.view(world.now))
    expect(catalogue.all).toEqual(expected)
    expect(catalogue.getInstances('WEB')).toEqual(expected.filter(({ name }) => name === 'web'))
    return [events.splice(0).sort(), catalogue.getIndex('services') > index]
  }
  return { world, node, catalogue, publish, runAndCollect }
}

function getFromConsul(catalogue: Catalogue, path: string, query = '') {
  const call = {
    method: 'GET',
    path,
    query: new URLSearchParams(query),
    body: new Uint8Array(),
    signal: new AbortController().signal,
  }
  return handleDiscoveryCall(call, { ...noServices, catalogue, warn: jest.fn() })
}

test('each change of a service or its node emits exactly one event', async () => {
  const { world, publish, runAndCollect } = createFixture()
  for (const name of ['n1', 'n2', 'n3', 'n4'])
    publish(name, SERVICES_METADATA_KEY, encodeServices([WEB]))
  expect(await runAndCollect()).toEqual([[1, 2, 3, 4].map((i) => `n${i} service.up`), true])
  publish('n2', 'other', Uint8Array.of(1))
  publish('n3', SERVICES_METADATA_KEY, encodeServices([{ ...WEB, tags: ['new'] }]))
  expect(await runAndCollect()).toEqual([[], true])
  publish(
    'n2',
    UNHEALTHY_SERVICES_METADATA_KEY,
    encodeServiceHealth({ unhealthy: [{ id: 'web', state: 'failing', words: '' }] }),
  )
  expect(await runAndCollect()).toEqual([['n2 failing'], true])
  publish('n2', UNHEALTHY_SERVICES_METADATA_KEY, null)
  expect(await runAndCollect()).toEqual([['n2 service.up'], true])
  // The node state changes while its metadata stays the same.
  world.sendCommand(world.host('n2'), { kind: 'drain' })
  expect(await runAndCollect()).toEqual([['n2 down'], true])
  // The metadata changes while the node state stays the same.
  world.crash(world.host('n3'))
  world.start(world.host('n3'), [world.host('n1').address])
  expect(await runAndCollect()).toEqual([['n3 gone'], true])
  world.sendCommand(world.host('n4'), { kind: 'leave' })
  expect(await runAndCollect()).toEqual([['n4 gone'], true])
  world.start(world.add('n5'), [world.host('n1').address])
  expect(await runAndCollect()).toEqual([[], false])
})

test('a watch that saw a state which was reverted in the same tick is woken', async () => {
  const { catalogue, publish, runAndCollect } = createFixture()
  const query = async () => {
    const response = await getFromConsul(catalogue, '/v1/health/service/web', 'passing')
    return { body: response?.body, index: Number(response?.headers['x-consul-index']) }
  }
  publish('n1', SERVICES_METADATA_KEY, encodeServices([WEB]))
  await runAndCollect()
  const failing = encodeServiceHealth({ unhealthy: [{ id: 'web', state: 'failing', words: '' }] })
  publish('n1', UNHEALTHY_SERVICES_METADATA_KEY, failing)
  const during = await query()
  publish('n1', UNHEALTHY_SERVICES_METADATA_KEY, null)
  await runAndCollect()
  expect(during.body).toBe('[]')
  expect((await query()).index).toBeGreaterThan(during.index)
})

test('a change of one member does not decode the others', async () => {
  const { catalogue, publish, runAndCollect } = createFixture()
  for (const name of ['n2', 'n3', 'n4']) publish(name, SERVICES_METADATA_KEY, encodeServices([WEB]))
  await runAndCollect()
  const before = catalogue.all
  publish('n2', SERVICES_METADATA_KEY, encodeServices([{ ...WEB, port: 81 }]))
  await runAndCollect()
  expect(catalogue.all.filter((each) => !before.includes(each))).toMatchObject([{ node: 'n2' }])
})

test('other metadata leaves the list of a service the same, so DNS keeps its ranking', async () => {
  const { catalogue, publish, runAndCollect } = createFixture()
  publish('n2', SERVICES_METADATA_KEY, encodeServices([WEB]))
  await runAndCollect()
  const before = catalogue.getInstances('web')
  for (const name of ['n1', 'n2']) publish(name, 'other', Uint8Array.of(1))
  await runAndCollect()
  expect(catalogue.getInstances('web')).toBe(before)
})

test.each([
  ['/v1/catalog/nodes', 0],
  ['/v1/catalog/node/n2', 1],
  ['/v1/health/node/n2', 1],
  ['/v1/agent/services', 1],
  ['/v1/catalog/services', 4],
])('%s reads the instances of %i nodes', async (path, count) => {
  const { catalogue } = createFixture()
  const readAll = jest.spyOn(catalogue, 'all', 'get')
  const readNode = jest.spyOn(catalogue, 'getNodeInstances')
  const response = await getFromConsul(catalogue, path)
  expect([response?.status, readAll.mock.calls.length, readNode.mock.calls.length]).toEqual([
    200,
    0,
    count,
  ])
})

test('a failed gossip-only member is listed as down until it is forgotten', () => {
  const { world, catalogue } = createFixture()
  const findMember = () => catalogue.nodes.find(({ name }) => name === 'app')
  const app = world.add('app', { gossipOnly: true })
  world.start(app, [world.host('n1').address])
  world.run(2000)
  world.crash(app)
  world.run(10_000)
  expect(findMember()).toMatchObject({ isDown: true })
  world.run(360_000)
  expect(findMember()).toBeUndefined()
})

test('just after its start, an agent waits for a service that it lacks, and answers once that appears', async () => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] })
  const { catalogue, publish, runAndCollect } = createFixture()
  catalogue.start()
  const paths = ['/v1/health/service/web', '/v1/catalog/services']
  const answered: unknown[] = []
  for (const path of paths)
    void getFromConsul(catalogue, path).then((response) => answered.push([path, response?.status]))
  await turn()
  await jest.advanceTimersByTimeAsync(REJOIN_MS / 2)
  expect(answered).toEqual([])

  publish('n2', SERVICES_METADATA_KEY, encodeServices([WEB]))
  await runAndCollect()
  await jest.advanceTimersByTimeAsync(0)
  // Other services may still be missing from the list.
  expect(answered).toEqual([[paths[0], 200]])
  await jest.advanceTimersByTimeAsync(REJOIN_MS)
  expect(answered).toEqual(paths.map((path) => [path, 200]))
})
