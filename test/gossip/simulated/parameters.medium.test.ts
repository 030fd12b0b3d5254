/** Pins the protocol parameters that depend on cluster size, for clusters of 2 to 12 nodes. */
import { describe, expect, test } from '@jest/globals'
import { Writer } from '../../../src/base/wire/bytes.ts'
import { decodeGossipMessage } from '../../../src/gossip/wire/codec.ts'
import { countHashRings } from '../../../src/gossip/probes/monitored-peers.ts'
import { RUMOR_CONTENT, RumorQueue } from '../../../src/gossip/dissemination/rumors.ts'
import { createGossipSettings } from '../../../src/gossip/settings.ts'
import {
  expectedConfirmations,
  suspicionTimeout,
} from '../../../src/gossip/detector/silence-estimate.ts'
import { formCluster, getGossipView } from './cluster-helpers.ts'

const settings = createGossipSettings('lan')

/**
 * Suspicion timeouts in milliseconds: `shortest` with all confirmations, `confirmed` with one,
 * `longest` with none.
 */
const table = [
  {
    n: 2,
    shortest: 1400,
    confirmed: 1400,
    longest: 1400,
    confirmations: 0,
    retransmits: 4,
    hashRings: 3,
  },
  {
    n: 3,
    shortest: 1400,
    confirmed: 1400,
    longest: 4200,
    confirmations: 1,
    retransmits: 4,
    hashRings: 3,
  },
  {
    n: 4,
    shortest: 1400,
    confirmed: 2433,
    longest: 4200,
    confirmations: 2,
    retransmits: 4,
    hashRings: 3,
  },
  {
    n: 5,
    shortest: 1400,
    confirmed: 3983,
    longest: 8400,
    confirmations: 2,
    retransmits: 4,
    hashRings: 3,
  },
  {
    n: 6,
    shortest: 1400,
    confirmed: 3983,
    longest: 8400,
    confirmations: 2,
    retransmits: 4,
    hashRings: 3,
  },
  {
    n: 7,
    shortest: 1400,
    confirmed: 3983,
    longest: 8400,
    confirmations: 2,
    retransmits: 4,
    hashRings: 3,
  },
  {
    n: 8,
    shortest: 1400,
    confirmed: 3983,
    longest: 8400,
    confirmations: 2,
    retransmits: 4,
    hashRings: 3,
  },
  {
    n: 9,
    shortest: 1400,
    confirmed: 3983,
    longest: 8400,
    confirmations: 2,
    retransmits: 4,
    hashRings: 3,
  },
  {
    n: 10,
    shortest: 1400,
    confirmed: 3983,
    longest: 8400,
    confirmations: 2,
    retransmits: 8,
    hashRings: 3,
  },
  {
    n: 11,
    shortest: 1458,
    confirmed: 4148,
    longest: 8748,
    confirmations: 2,
    retransmits: 8,
    hashRings: 3,
  },
  {
    n: 12,
    shortest: 1511,
    confirmed: 4299,
    longest: 9065,
    confirmations: 2,
    retransmits: 8,
    hashRings: 3,
  },
]

test.each(table)(
  'timeouts, confirmations and retransmits have the expected values for $n nodes',
  ({ n, ...expected }) => {
    expect({
      shortest: Math.round(suspicionTimeout(settings, n, 4)),
      confirmed: Math.round(suspicionTimeout(settings, n, 2)),
      longest: Math.round(suspicionTimeout(settings, n, 1)),
      confirmations: expectedConfirmations(settings, n),
      retransmits: countRetransmits(n),
      hashRings: countHashRings(settings, n),
    }).toEqual(expected)
  },
)

/** Returns how often a node sends one rumor. */
function countRetransmits(present: number): number {
  const rumors = new RumorQueue(settings.retransmitFactor)
  rumors.spread(1, RUMOR_CONTENT.state)
  let sends = 0
  while (rumors.hasPending) {
    sends += rumors.fill(new Writer(100), present, () => undefined)
    expect(sends).toBeLessThan(100)
  }
  return sends
}

/** Long enough for stable averages: about 500 pings per host. */
const DURATION_MS = 300_000

describe.each([2, 3, 4, 5, 8, 12])('an idle cluster of %i (seed is N)', (n) => {
  const { world, hosts } = formCluster(n, { seed: n })
  let pings = 0
  let others = 0
  world.network.onSent = ({ bytes }) => {
    const message = decodeGossipMessage(bytes, 1400)
    if ('kind' in message) throw new Error('a malformed message was sent')
    if (message.body.kind === 'ping') pings++
    else if (message.body.kind !== 'ack') others++
  }
  world.run(DURATION_MS)
  const monitoredCounts = hosts.map(
    (host) => getGossipView(world, host).members.filter(({ phi }) => phi !== null).length,
  )

  test('each node monitors one to three peers, and all of them in a cluster of up to four', () => {
    expect(Math.min(...monitoredCounts)).toBeGreaterThanOrEqual(n <= 4 ? n - 1 : 1)
    expect(Math.max(...monitoredCounts)).toBeLessThanOrEqual(Math.min(3, n - 1))
  })

  test('each node sends only acks, one probe per second, and one ping per monitored peer every 3 s', () => {
    const mean = monitoredCounts.reduce((sum, count) => sum + count, 0) / n
    // A monitored peer that is also the round's probe target is pinged only once.
    const expected = 1 + mean / 3 - mean / 3 / (n - 1)
    expect((pings / n) * (1000 / DURATION_MS)).toBeGreaterThan(0.95 * expected)
    expect((pings / n) * (1000 / DURATION_MS)).toBeLessThan(1.05 * expected)
    expect(others).toBe(0)
  })
})
