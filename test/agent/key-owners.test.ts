/** Tests that the descriptions of members cost only what is asked for, and agree with the status. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { createWorldWithRing } from '../../simulations/engine/preloaded-ring.ts'
import { KeyOwners } from '../../src/agent/key-owners.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { SERVICES_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { describeCluster } from '../../src/reports/cluster-description.ts'
import { toEndpoint } from '../../src/reports/endpoints.ts'
import { encodeServices } from '../../src/reports/metadata/service-metadata.ts'

const WEB = { id: 'web', name: 'web', host: '', port: 80, tags: [], texts: [] }

afterEach(() => void jest.restoreAllMocks())

function createFixture() {
  const world = createWorldWithRing({ nodes: 8 })
  const publish = (key: string, value: Uint8Array | null): void => {
    for (const host of world.hosts) world.sendCommand(host, { kind: 'publish', key, value })
    world.run(1000)
  }
  publish(SERVICES_METADATA_KEY, encodeServices([WEB]))
  publish('tag.role', Uint8Array.of(97))
  return { world, publish, node: assertDefined(world.host('n1').node, 'a node') }
}

test('after a change of metadata, a lookup describes only the owners, and each of them once', () => {
  const { node, publish } = createFixture()
  const getUrl = jest.fn((_hostId: string) => undefined)
  const owners = new KeyOwners(node, getUrl)
  owners.listNodes()
  publish('tag.role', Uint8Array.of(98))
  getUrl.mockClear()
  const found = owners.findOwners('cart').map(({ hostId }) => hostId)
  owners.findOwners('cart')
  expect(getUrl.mock.calls.flat().sort()).toEqual(found.sort())
})

test('many lookups build only a few views, also of a host that is unknown', () => {
  const { node } = createFixture()
  const owners = new KeyOwners(node, () => undefined)
  const buildView = jest.spyOn(node, 'view')
  for (let i = 0; i < 100; i++) {
    owners.findOwners(`key${i}`)
    owners.findNode('0'.repeat(32))
  }
  expect(buildView.mock.calls.length).toBeLessThanOrEqual(5)
})

test('nodes that are described one by one are those of the status', () => {
  const { world, node } = createFixture()
  const owners = new KeyOwners(node, () => undefined)
  owners.listNodes()
  world.sendCommand(world.host('n2'), { kind: 'drain' })
  world.run(2000)
  const expected = node.status(world.now).nodes.map(toEndpoint)
  expect(expected.filter(({ liveness }) => liveness === 'down')).toMatchObject([{ name: 'n2' }])
  expect(expected.map(({ hostId }) => owners.findNode(hostId))).toEqual(expected)
  expect(owners.listNodes()).toEqual(expected)
  expect(owners.findNode('0'.repeat(32))).toBeUndefined()
})

test('the description behind the metrics and `info` decodes neither tags nor services', () => {
  const { world, node } = createFixture()
  const view = node.view(world.now)
  const readKeys = new Set<string>()
  const members = view.members.map((member) => ({
    ...member,
    facts: member.facts.map(({ key, version, value }) => ({
      key,
      version,
      get value() {
        readKeys.add(key)
        return value
      },
    })),
  }))
  expect(describeCluster({ ...view, members }, node.ringView()).nodes).toHaveLength(8)
  expect([readKeys.has('tag.role'), readKeys.has(SERVICES_METADATA_KEY)]).toEqual([false, false])
})
