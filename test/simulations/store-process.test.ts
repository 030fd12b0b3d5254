/** Tests that the simulated external store follows the protocol in docs/own-data.md. */
import { expect, test } from '@jest/globals'
import { StoreProcess } from '../../simulations/swarm/ring/simulated-parts/store-process.js'
import { StoreRing } from '../../simulations/swarm/ring/simulated-parts/store-ring.js'
import { RowStore } from '../../simulations/swarm/ring/simulated-parts/row-store.js'
import { TimerQueue } from '../../simulations/swarm/ring/simulated-parts/timer-queue.js'
import { Random } from '../../src/base/random.js'
import type { KeyspaceRanges } from '../../src/reports/ranges.js'
import type { RangeStreamTask } from '../../src/cluster/ring-event.js'
import { hostIdFor } from '../cluster/fixture.js'
import { token } from '../ring/arbitrary.js'

const RANGES = 40
const MINUTE = 60_000

test('a slow external store finishes streaming despite repeated interruptions', () => {
  const schedule = new TimerQueue()
  let now = 0
  let interruptions = 0
  const acknowledged: number[] = []
  const others = ['n1', 'n2', 'n3', 'n4'].map(hostIdFor)
  const tasks = Array.from({ length: RANGES }, (_, i): RangeStreamTask => {
    const range = { left: token(i), right: token(i + 1) }
    const quorums = [{ of: others, needed: others.length }]
    return { keyspace: 'shop@2', range, source: null, others, quorums, share: 0.01 }
  })
  new StoreProcess({
    agent: {
      epoch: 3,
      isDown: () => false,
      getRanges: () => undefined,
      confirmEpoch: () => undefined,
      subscribe: (listener) => {
        if (acknowledged.length === 0)
          listener({ kind: 'copy', copy: { move: 'm', epoch: 3, tasks } })
        return () => undefined
      },
      reportStreamed: () => acknowledged.push(now),
      reportCleaned: () => undefined,
      reportCompared: () => undefined,
    },
    rows: new RowStore(),
    storeRing: new StoreRing(hostIdFor('n5'), { dc: 'dc1', isPresent: () => true }),
    onRingChanged: () => undefined,
    random: Random.from(1),
    failureInterval: () => 1500,
    latency: () => 1500,
    after: (span, action) => schedule.add(now + span, action),
    sendRequest: (_to, _exchange, callback) =>
      schedule.add(now + 1, () => callback({ writeBarrier: 0, purgeWatermark: 0, entries: [] })),
    onRangeCleaned: () => undefined,
    count: (what) => {
      if (what === 'stores disconnected') interruptions++
    },
  })
  while (acknowledged.length === 0 && now < 2 * MINUTE) {
    now = schedule.next
    for (const action of schedule.takeDue(now)) action([], now)
  }
  expect(interruptions).toBeGreaterThan(2)
  // The store repeats some reports on purpose.
  expect([1, 2]).toContain(acknowledged.length)
})

test('an external store that outlives its agent still knows the replicas of its ranges', () => {
  const self = hostIdFor('n1')
  const liveness = { dc: 'dc1', isPresent: () => true }
  const served = [{ range: ['0', '0'], writes: [[self]], reads: [self], since: 1 }]
  const writers = [{ hostId: self, dc: 'dc1', rack: 'rack1' }]
  const ranges = { epoch: 2, keyspace: 'shop', label: 'shop@2', replication: 'Simple' }
  const before = new StoreRing(self, liveness)
  before.update({
    ranges: { ...ranges, served, writers } as unknown as KeyspaceRanges,
    features: 1,
  })

  const after = new StoreRing(self, liveness)
  after.restoreFrom(before)
  const plan = after.placesOf({ keyspace: 'shop@2', token: token(7) })
  expect(plan?.reads.members.map(({ id }) => id)).toEqual([self])
})
