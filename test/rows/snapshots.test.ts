/** Tests which nodes a cluster snapshot reads from. */
import { expect, test } from '@jest/globals'
import { Snapshots } from '../../src/features/kv/core/streaming/snapshots.js'
import { MemoryStorage } from '../../src/features/kv/core/memory-storage.js'
import { ClusterView } from '../../src/features/kv/core/cluster-view.js'
import { AdaptiveRateLimiter } from '../../src/features/kv/core/rate-limiter.js'
import { VersionedStore } from '../../src/features/kv/core/store/versioned-store.js'
import type { Rpc } from '../../src/base/rpc.js'
import { bootstrapRing, hostIdFor, withKeyspace } from '../cluster/fixture.js'

const UNUSED_RPC: Rpc = {
  serve: () => undefined,
  ask: () => Promise.reject(new Error('unexpected request')),
  open: () => {
    throw new Error('unexpected stream')
  },
  close: () => Promise.resolve(),
}

test('a full snapshot skips possibly stale and non-voting nodes; a partial one reads from a possibly stale node', () => {
  const ring = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
  const ids = ['n1', 'n2', 'n3'].map(hostIdFor)
  const [self = '', ...others] = ids
  const node = {
    records: [ring],
    trusted: false,
    isPresent: (hostId: string) => !node.down.includes(hostId),
    addressOf: () => undefined,
    time: () => 0,
    down: [] as readonly string[],
    isMute: (hostId: string) => hostId === node.mute,
    mute: '',
  }
  const storage = new MemoryStorage()
  const snapshots = new Snapshots({
    storage,
    store: new VersionedStore(storage),
    rpc: UNUSED_RPC,
    cluster: new ClusterView(node, self, 'dc1'),
    rateLimiter: new AdaptiveRateLimiter(0, { now: () => 0, sleep: () => Promise.resolve() }),
  })
  const { record } = ring
  expect(snapshots.checkCoverage(record, false)).toEqual({
    readable: others,
    unreadable: [self],
    incompleteKeyspaces: [],
  })
  node.trusted = true
  node.mute = others[0] ?? ''
  const rest = [self, ...others.slice(1)]
  expect(snapshots.checkCoverage(record, false)).toEqual({
    readable: rest,
    unreadable: [node.mute],
    incompleteKeyspaces: [],
  })
  Object.assign(node, { trusted: false, mute: '' })
  node.down = others.slice(1)
  const names = record.keyspaces.map(({ name }) => name)
  expect(snapshots.checkCoverage(record, false).incompleteKeyspaces).toEqual(names)
  expect(snapshots.checkCoverage(record, true).readable).toEqual(ids.slice(0, 2))
  node.trusted = true
  expect(snapshots.checkCoverage(record, false).incompleteKeyspaces).toEqual([])
})
