/**
 * Tests on-demand repair: the request is forwarded to all nodes that store rows, and unreachable
 * nodes are reported.
 */
import { expect, test } from '@jest/globals'
import { RepairNow } from '../../../../src/features/kv/core/repair/repair-now.ts'
import { RpcError } from '../../../../src/base/rpc.ts'
import { bootstrapRing, hostIdFor } from '../../../cluster/fixture.ts'

const { record } = bootstrapRing('n1', 'n2', 'n3', 'n4')

test('an on-demand repair starts on every reachable data node and lists the unreachable ones', async () => {
  const triggered: (readonly [string, string | undefined])[] = []
  const nodes = new Map<string, RepairNow>()
  const ask = (to: string, method: string, body: Uint8Array): Promise<Uint8Array> =>
    nodes.get(to)?.answer(method, body) ?? Promise.reject(new RpcError('unreachable', to))
  for (const name of ['n1', 'n2']) {
    const cluster = {
      self: hostIdFor(name),
      record,
      isPresent: () => true,
      addressOf: (hostId: string) => hostId,
      storesRows: (hostId: string) => hostId !== hostIdFor('n4'),
    }
    const repairer = { triggerRepair: (keyspace?: string) => void triggered.push([name, keyspace]) }
    nodes.set(hostIdFor(name), new RepairNow({ rpc: { ask }, cluster, repairer }))
  }
  const expected = { notified: [hostIdFor('n1'), hostIdFor('n2')], unreachable: [hostIdFor('n3')] }
  expect(await nodes.get(hostIdFor('n1'))?.triggerRepair('shop@2')).toEqual(expected)
  expect(await nodes.get(hostIdFor('n1'))?.triggerRepair()).toEqual(expected)
  expect(triggered).toEqual([
    ['n1', 'shop@2'],
    ['n2', 'shop@2'],
    ['n1', undefined],
    ['n2', undefined],
  ])
})
