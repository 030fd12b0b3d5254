/** Counts the work of requests that clients repeat. It must not grow with what they do not show. */
import { afterEach, describe, expect, jest, test } from '@jest/globals'
import { openApi } from '../../../src/agent/api/server.ts'
import type { AgentSources } from '../../../src/agent/feature.ts'
import { buildProgram } from '../../../src/cli/program.ts'
import type { EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import { Placement } from '../../../src/ring/placement.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import {
  applyChanges,
  bootstrapRing,
  createJoiningNode,
  withKeyspaces,
} from '../../cluster/fixture.ts'
import { withFeatures, type FakeSources } from '../fake-sources.ts'
import { createLargeRingSources, createRingSources } from '../large-ring.ts'

afterEach(() => void jest.restoreAllMocks())

async function serve<T>(
  sources: FakeSources,
  use: (address: string) => Promise<T>,
  overrides: Partial<AgentSources> = {},
): Promise<T> {
  const api = await openApi(
    { host: '127.0.0.1', port: 0 },
    Promise.resolve({ ...withFeatures(sources), ...overrides }),
  )
  return use(api.address).finally(() => api.close())
}

async function get(address: string, path: string): Promise<string> {
  const response = await fetch(`http://${address}${path}`)
  expect(response.status).toBe(200)
  return response.text()
}

/** Counts how often the replicas of a range are looked up when a request is repeated. */
async function countLookups(
  sources: FakeSources,
  request: (address: string) => Promise<unknown>,
): Promise<number> {
  return serve(sources, async (address) => {
    await request(address)
    const spies = LOOKUPS.map((method) => jest.spyOn(Placement.prototype, method))
    await request(address)
    const count = spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0)
    jest.restoreAllMocks()
    return count
  })
}

const LOOKUPS = ['replicasAt', 'replicasOf', 'replicasInto', 'groupInto', 'table'] as const

function createRing(keyspaceCount: number, isJoining: boolean): EncodedRecord {
  const ring = withKeyspaces(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'), keyspaceCount)
  return isJoining ? applyChanges(ring, [{ kind: 'join', who: createJoiningNode('n6') }]) : ring
}

describe.each([
  { state: 'a still ring', down: [], isJoining: false },
  { state: 'a ring with a node down', down: ['n2'], isJoining: false },
  { state: 'a ring with a node down and a join', down: ['n2'], isJoining: true },
])(
  'in $state, 256 keyspaces of one replication take no more lookups than one',
  ({ down, isJoining }) => {
    const one = createRing(1, isJoining)
    const many = createRing(256, isJoining)
    const compare = async (request: (address: string) => Promise<unknown>): Promise<void> => {
      const baseline = await countLookups(createRingSources(one, down), request)
      expect(await countLookups(createRingSources(many, down), request)).toBe(baseline)
    }

    test.each(['/v1/doctor', '/v1/status', '/v1/cluster', '/v1/moves', '/v1/repair', '/metrics'])(
      'for %s',
      (path) => compare((address) => get(address, path)),
    )

    test('for `ring --draw`', () =>
      compare((address) =>
        buildProgram(new FakeContext()).parseAsync(['ring', '--draw', '--api', address], {
          from: 'user',
        }),
      ))
  },
)

test.each(['', '&replication=2', '&epoch=2'])(
  "a key's endpoints need a view of only its replicas, with the parameters '%s'",
  async (parameters) => {
    const sources = createLargeRingSources(30, ['n2', 'n7'])
    const whole = sources.view()
    const sizes: number[] = []
    const view: FakeSources['view'] = (only) => {
      const members = whole.members.filter(({ hostId }) => only?.includes(hostId) ?? true)
      sizes.push(members.length)
      return { ...whole, members }
    }
    const path = `/v1/endpoints?keyspace=shop&key=a${parameters}`
    const ring = jest.fn(() => sources.ring())
    const response = await serve(
      sources,
      (address) => {
        sizes.length = 0
        ring.mockClear()
        return get(address, path)
      },
      { view, ring },
    )
    expect(ring).not.toHaveBeenCalled()
    expect(response).toBe(await serve(sources, (address) => get(address, path)))
    expect(Math.max(...sizes)).toBeLessThanOrEqual(9)
  },
)
