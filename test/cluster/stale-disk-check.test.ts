/** Tests when a restarted node that the voters do not answer repeats its query. */
import { expect, jest, test } from '@jest/globals'
import { RingAcceptor } from '../../src/cluster/changes/paxos/ring-acceptor.ts'
import { StaleDiskCheck } from '../../src/cluster/changes/stale-disks/stale-disk-check.ts'
import { RingOutbox } from '../../src/cluster/changes/state/ring-outbox.ts'
import { NOTHING_RESTORED } from '../../src/cluster/changes/wire/durable-ring.ts'
import { bootstrapRing, createPeers, hostIdFor } from './fixture.ts'

const TIMEOUT_MS = 1000

/** Returns the times of the node's first twelve rounds of queries. */
function listQueryTimes(multiplier: number): number[] {
  const record = bootstrapRing('n1', 'n2', 'n3')
  const outbox = new RingOutbox()
  const acceptor = new RingAcceptor(outbox, NOTHING_RESTORED)
  const deps = { outbox, peers: createPeers(), acceptor, localHealth: { multiplier } }
  const check = new StaleDiskCheck(hostIdFor('n1'), deps, TIMEOUT_MS, { record })
  const send = jest.spyOn(outbox, 'send')
  const times: number[] = []
  while (times.length < 12) {
    const now = check.wakeAt
    send.mockClear()
    check.tick(record, now)
    if (send.mock.calls.length > 0) times.push(now)
  }
  return times
}

test.each([1, 2, 9])(
  'a restarted node that is slow by a factor of %i stretches the first rounds of its stale-disk check by that factor',
  (multiplier) => {
    const round = multiplier * TIMEOUT_MS
    expect(listQueryTimes(multiplier).slice(0, 4)).toEqual([0, round, 2 * round, 3 * round])
  },
)

test('slowness and backoff do not multiply each other in the stale-disk check', () => {
  const times = listQueryTimes(9)
  expect(times).toEqual(times.map((_, round) => round * 9 * TIMEOUT_MS))
})
