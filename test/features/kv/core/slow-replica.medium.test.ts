/** Tests what a replica that is up but does not respond costs the other rows of a batch. */
import { Session } from 'node:inspector/promises'
import { setImmediate } from 'node:timers/promises'
import { expect, jest, test } from '@jest/globals'
import {
  Coordinator,
  createRowFailure,
} from '../../../../src/features/kv/core/requests/coordinator.ts'
import { WaitingClients } from '../../../../src/features/kv/core/requests/waiting-clients.ts'
import { simpleStrategy } from '../../../../src/ring/replication.ts'
import { applyChanges, bootstrapRing, withKeyspace } from '../../../cluster/fixture.ts'
import type { ClientOperation } from './data-cluster/clients.ts'
import { NO_LOSS, RandomConditions } from './data-cluster/conditions.ts'
import { DataCluster } from './data-cluster/data-cluster.ts'

const RING = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5', 'n6'))

function createCluster(): DataCluster {
  const cluster = new DataCluster(
    RING,
    new RandomConditions(1, { ...NO_LOSS, maxEngineDelay: 0.1 }),
  )
  cluster.network.getDelay = () => 2
  cluster.network.drops = (_, to) => to === 'n2'
  return cluster
}

function submitBatch(cluster: DataCluster, value?: string): ClientOperation[] {
  return Array.from({ length: 50 }, (_, i) =>
    cluster.clients.submit({ key: `row ${i}`, value, via: 'n1' }),
  )
}

/** Counts the objects that survive a garbage collection. */
async function countRetained(references: readonly WeakRef<object>[]): Promise<number> {
  // A new weak reference keeps its object until the current task ends.
  await setImmediate()
  const session = new Session()
  session.connect()
  await session.post('HeapProfiler.collectGarbage')
  session.disconnect()
  return references.filter((reference) => reference.deref() !== undefined).length
}

test('a row whose batch is refused for its epoch is retried without waiting for a hanging replica', async () => {
  const cluster = createCluster()
  const reads = submitBatch(cluster)
  await cluster.advance(1)
  const change = { kind: 'create', name: 'other', replication: simpleStrategy(1) } as const
  cluster.setRecords(applyChanges(RING, [change]))
  await cluster.clients.runUntilIdle()
  expect(reads.filter(({ outcome }) => outcome?.kind !== 'row')).toEqual([])
})

test('a message to a hanging replica keeps no step of its batch in memory', async () => {
  const begin = jest.spyOn(Coordinator.prototype, 'begin')
  const cluster = createCluster()
  const writes = submitBatch(cluster, 'value')
  await cluster.clients.runUntilIdle()
  const coordinators = begin.mock.contexts.map((each) => new WeakRef(each as Coordinator))
  begin.mockRestore()
  expect(coordinators.length).toBeGreaterThanOrEqual(writes.length)
  expect(await countRetained(coordinators)).toBe(0)
  expect(writes.map(({ outcome }) => outcome?.kind)).toEqual(writes.map(() => 'written'))
  expect(cluster.network.calls).toContainEqual(expect.objectContaining({ to: 'n2' }))
})

test('a hanging local disk keeps no request in memory whose client has its response', async () => {
  const time = { now: () => 0, after: () => () => undefined, sleep: () => Promise.resolve() }
  const createClients = () => {
    const rows = [{ deadline: 1, resolve: () => undefined }]
    return { clients: new WaitingClients(rows, time, () => rows.length), held: new WeakRef(rows) }
  }
  const { clients, held } = createClients()
  clients.beginWrite([])
  clients.respond({ kind: 'done', operation: 1, index: 0, outcome: createRowFailure('timeout', 1) })
  expect(await countRetained([held])).toBe(0)
  clients.endWrite()
})
