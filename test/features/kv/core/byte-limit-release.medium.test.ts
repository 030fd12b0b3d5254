/** Tests that requests which fail give back their share of each limit on bytes in flight. */
import { expect, jest, test } from '@jest/globals'
import { MemberLifetime } from '../../../../src/base/member-lifetime.ts'
import { MAX_IN_FLIGHT_ROW_BYTES } from '../../../../src/features/kv/core/row.ts'
import { StorageError } from '../../../../src/base/storage.ts'
import {
  Forwarder,
  MAX_FORWARDED_BYTES_PER_REPLICA,
} from '../../../../src/features/kv/core/requests/forwarder.ts'
import { encodeForwardRequest } from '../../../../src/features/kv/core/requests/forwarding-codec.ts'
import { MAX_IN_FLIGHT_BYTES_PER_REPLICA } from '../../../../src/features/kv/core/requests/key-value.ts'
import { Replica } from '../../../../src/features/kv/core/requests/replica.ts'
import {
  BATCH_WRITE_METHOD,
  encodeWriteBatch,
} from '../../../../src/features/kv/core/requests/request-codec.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import { startDatacenters } from './data-cluster/layouts.ts'

const ROW_BYTES = 400_000
const MINUTE_MS = 60_000

/** Returns a number of rows that together exceed the limit. */
function countRowsBeyond(limitBytes: number): number {
  return Math.ceil(limitBytes / ROW_BYTES) + 1
}

test('a replica takes writes after many have expired while they waited for a ring record', async () => {
  const cluster = await startDatacenters([3])
  const { view, hostId } = cluster.getNode('n11')
  const replica = new Replica<string>(hostId, view)
  const entry = { key: cluster.getStorageKey('a'), value: new Uint8Array(ROW_BYTES) }
  const write = { by: hostIdFor('n12'), to: hostId, ask: { kind: 'write', entry } } as const
  let now = 0
  for (let i = 0; i < countRowsBeyond(2 * MAX_IN_FLIGHT_ROW_BYTES); i++) {
    replica.handleRequest('caller', { ...write, epoch: view.epoch + 1 }, now)
    replica.tick((now += MINUTE_MS))
  }
  expect(replica.handleRequest('caller', { ...write, epoch: view.epoch }, now)).toMatchObject([
    { kind: 'write' },
  ])
})

test('a coordinator sends writes to a replica after many calls to it have failed', async () => {
  const cluster = await startDatacenters([3])
  const value = 'x'.repeat(ROW_BYTES)
  cluster.network.refuses = (_, to) => to === 'n13'
  for (let i = 0; i < countRowsBeyond(MAX_IN_FLIGHT_BYTES_PER_REPLICA); i++)
    await cluster.request('put', 'QUORUM', 'a', value)
  cluster.network.refuses = () => false
  expect(await cluster.request('put', 'ALL', 'a', value)).toMatchObject({ outcome: 'written' })
})

test('a forwarder passes requests on to a replica after many calls to it have failed', async () => {
  const call = jest.fn(() => Promise.resolve(undefined))
  const untilLeavesRing = new MemberLifetime<string>()
  const after = () => () => undefined
  const forwarder = new Forwarder({ call, isPresent: () => true, after, untilLeavesRing })
  const to = hostIdFor('n2')
  const entries = [{ key: Uint8Array.of(1), value: new Uint8Array(ROW_BYTES) }]
  const body = encodeWriteBatch({ epoch: 1, by: hostIdFor('n1'), to, entries })
  const request = encodeForwardRequest({
    method: BATCH_WRITE_METHOD,
    graceMs: 1,
    targets: [to],
    body,
  })
  const count = countRowsBeyond(MAX_FORWARDED_BYTES_PER_REPLICA)
  for (let i = 0; i < count; i++) await forwarder.handleRequest(request)
  expect(call).toHaveBeenCalledTimes(count)
})

test('a store takes writes after many have failed', async () => {
  const cluster = await startDatacenters([3])
  const { store, storage } = cluster.getNode('n11')
  const limitBytes = 3 * ROW_BYTES
  store.limitPendingBytes(limitBytes)
  const put = () => cluster.storeVersion(['n11'], 'a', 'x'.repeat(ROW_BYTES))
  const write = jest
    .spyOn(storage, 'write')
    .mockRejectedValue(new StorageError('full', 'Full.', ''))
  for (let i = 0; i < countRowsBeyond(limitBytes); i++)
    await expect(put()).rejects.toThrow(StorageError)
  write.mockRestore()
  await put()
  expect(await cluster.listHolders('a')).toEqual(['n11'])
})
