/** Tests that a store fetches equal routes once, and ends up with those of each keyspace. */
import { expect, test } from '@jest/globals'
import { createClusterReport } from '../../src/agent/api/responses/ring-reports.ts'
import { assertDefined, at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import type { RingChange } from '../../src/cluster/change-request.ts'
import { findKeyspace } from '../../src/cluster/keyspace.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { createRangesReport } from '../../src/reports/ranges.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { fetchRoutes } from '../../src/store/agent-link.ts'
import { KeyspaceRoutes } from '../../src/store/routing.ts'
import { createRingSources } from '../agent/large-ring.ts'
import {
  applyChanges,
  bootstrapRing,
  createAllAcks,
  createJoiningNode,
  withKeyspaces,
} from '../cluster/fixture.ts'

/** An agent at the last of these records. */
function createAgent(history: readonly EncodedRecord[]) {
  const current = at(history, history.length - 1)
  const sources = createRingSources(current)
  const fetched: string[] = []
  const ring = () => ({ ...sources.ring(), history })
  return {
    fetched,
    fetchCluster: () => Promise.resolve(createClusterReport({ view: () => sources.view(), ring })),
    fetchRanges: (name: string) => {
      fetched.push(name)
      const keyspace = assertDefined(findKeyspace(current.record, name), 'a keyspace')
      return Promise.resolve(createRangesReport(sources.view(), keyspace, current, history))
    },
  }
}

const acceptRing = (): Promise<void> => Promise.resolve()
const createRing = (keyspaceCount: number): EncodedRecord =>
  withKeyspaces(bootstrapRing('n1', 'n2', 'n3', 'n4'), keyspaceCount)

test('256 keyspaces of one replication take one request', async () => {
  const agent = createAgent([createRing(256)])
  await fetchRoutes(agent, acceptRing)
  expect(agent.fetched).toEqual(['shop'])
})

test.each([1, 2, 3])(
  'the routes equal those of separate requests while the ring changes (seed %i)',
  async (seed) => {
    const random = Random.from(seed)
    const history = [createRing(3)]
    for (let step = 0; step < 25; step++) {
      const last = at(history, history.length - 1)
      const { name, replication } = random.pick(last.record.keyspaces)
      const factor =
        JSON.stringify(replication) === JSON.stringify(networkTopologyStrategy({ dc1: 3 })) ? 2 : 3
      const change = random.pick<RingChange>([
        { kind: 'create', name: `new${step}`, replication },
        { kind: 'alter', name, replication: networkTopologyStrategy({ dc1: factor }) },
        { kind: 'join', who: createJoiningNode(`n${10 + step}`) },
      ])
      const next = applyChanges(
        last,
        last.record.moves.length > 0 ? [] : [change],
        createAllAcks(last),
      )
      history.push(next)
      const agent = createAgent(history)
      const routes = await fetchRoutes(agent, acceptRing)
      for (const keyspace of next.record.keyspaces) {
        const separate = new KeyspaceRoutes(
          next.record.epoch,
          await agent.fetchRanges(keyspace.name),
        )
        expect(routes.getKeyspace(separate.label)).toEqual(separate)
      }
    }
  },
)

test('routes are not shared if a keyspace has begun to change since the list was fetched', async () => {
  const before = createRing(2)
  const replication = networkTopologyStrategy({ dc1: 4 })
  const after = applyChanges(before, [{ kind: 'alter', name: 'tenant1000', replication }])
  const agent = createAgent([before, after])
  const earlier = [createAgent([before])]
  const fetchCluster = () => (earlier.pop() ?? agent).fetchCluster()
  await fetchRoutes({ ...agent, fetchCluster }, acceptRing)
  expect(agent.fetched).toEqual(['shop', 'shop', 'tenant1000'])
})
