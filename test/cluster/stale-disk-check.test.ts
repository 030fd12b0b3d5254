/** Tests when a restarted node that the voters do not answer repeats its query. */
import { expect, test } from '@jest/globals'
import { RingAcceptor } from '../../src/cluster/changes/paxos/ring-acceptor.js'
import { StaleDiskCheck } from '../../src/cluster/changes/stale-disks/stale-disk-check.js'
import { RingOutbox } from '../../src/cluster/changes/state/ring-outbox.js'
import { NOTHING_RESTORED } from '../../src/cluster/changes/wire/durable-ring.js'
import { bootstrapRing, createPeers, hostIdFor } from './fixture.js'

const TIMEOUT_MS = 1000

/** Returns the times of the node's first ticks. */
function listTickTimes(multiplier: number): number[] {
  const record = bootstrapRing('n1', 'n2', 'n3')
  const outbox = new RingOutbox()
  const acceptor = new RingAcceptor(outbox, NOTHING_RESTORED)
  const deps = { outbox, peers: createPeers(), acceptor, localHealth: { multiplier } }
  const check = new StaleDiskCheck(hostIdFor('n1'), deps, TIMEOUT_MS, { record })
  return Array.from({ length: 12 }, () => {
    const now = check.wakeAt
    check.tick(record, now)
    return now
  })
}

test.each([2, 9])(
  'a restarted node that is slow by a factor of %i stretches all rounds of its stale-disk check by that factor',
  (multiplier) => {
    const healthy = listTickTimes(1)
    expect(healthy.slice(0, 3)).toEqual([0, TIMEOUT_MS, 2 * TIMEOUT_MS])
    expect(listTickTimes(multiplier)).toEqual(healthy.map((time) => time * multiplier))
  },
)
