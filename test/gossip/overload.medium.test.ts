/** Tests when late acks count as an overload of the cluster, and when that ends. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { OverloadDetector } from '../../src/gossip/probes/overload.ts'
import { MemberTable } from '../../src/gossip/table/members.ts'
import { anySpan, forAll } from '../harness/spans.ts'
import { createTestIdentity } from './fixture.ts'

const settings = { initialProbeTimeout: 200, slowMemberTimeout: 20_000 }

/** The members with odd indexes are in one datacenter, and those with even ones in another. */
function createDetector(size = 12, overrides = {}): OverloadDetector {
  const members = new MemberTable()
  for (let i = 0; i < size; i++) {
    const identity = createTestIdentity(i, { dc: `dc${i % 2}` })
    members.add({ identity, state: 'alive', incarnation: 0 }, 0)
  }
  return new OverloadDetector({ ...settings, ...overrides }, members)
}

/** Records an instant ack, and then one with the given round trip, from members 1, 2 and so on. */
function recordRise(detector: OverloadDetector, roundTrips: readonly number[]): OverloadDetector {
  roundTrips.forEach((_, i) => detector.recordAck(i + 1, 0, 0))
  roundTrips.forEach((roundTrip, i) => detector.recordAck(i + 1, roundTrip, 0))
  return detector
}

const anyAcks = fc.array(
  fc.record({ member: fc.integer({ min: 1, max: 11 }), delay: fc.nat(60_000) }),
  { size: 'medium' },
)

test('two slow members among prompt ones never count as an overload', async () => {
  await fc.assert(
    fc.property(anyAcks, (acks) => {
      const detector = createDetector()
      const extraTimes = acks.map(({ member, delay }, now) => {
        detector.recordAck(member, member <= 2 ? delay : delay % 201, 100 * now)
        return detector.extraTime(100 * now)
      })
      expect(extraTimes).toEqual(acks.map(() => 0))
    }),
  )
})

test('no distance between two datacenters counts as an overload', async () => {
  await fc.assert(
    fc.property(anyAcks, fc.nat(5000), (acks, distance) => {
      const detector = createDetector()
      const extraTimes = acks.map(({ member, delay }, now) => {
        detector.recordAck(member, (member % 2) * distance + (delay % 200), 100 * now)
        return detector.extraTime(100 * now)
      })
      expect(extraTimes).toEqual(acks.map(() => 0))
    }),
  )
})

test.each([
  { size: 12, roundTrips: [900, 1, 700, 300], extraTime: 100 },
  { size: 12, roundTrips: [9000, 700, 900], extraTime: 500 },
  { size: 12, roundTrips: [700, 900], extraTime: 0 },
  { size: 3, roundTrips: [700, 900], extraTime: 500 },
  { size: 2, roundTrips: [700], extraTime: 0 },
])(
  'among $size members, a rise to $roundTrips ms is an overload of $extraTime ms',
  ({ size, roundTrips, extraTime }) => {
    expect(recordRise(createDetector(size), roundTrips).extraTime(0)).toBe(extraTime)
  },
)

test("a member's first ack is compared with the level of its datacenter", () => {
  const detector = createDetector()
  detector.recordAck(1, 0, 0)
  for (const member of [3, 5, 7]) detector.recordAck(member, 700, 0)
  expect(detector.extraTime(0)).toBe(500)
})

test.each([0, 300])('a slowMemberTimeout of %i limits the extra time', (slowMemberTimeout) => {
  const detector = recordRise(createDetector(12, { slowMemberTimeout }), [900, 900, 900])
  expect(detector.extraTime(0)).toBe(slowMemberTimeout)
})

test('an overload ends with a prompt ack, or when the slow members fall silent', () => {
  const recovered = recordRise(createDetector(), [700, 700, 700])
  recovered.recordAck(1, 1, 100)
  expect(recovered.extraTime(100)).toBe(0)
  const silent = recordRise(createDetector(), [700, 700, 700])
  expect([silent.extraTime(6000), silent.extraTime(6001)]).toEqual([500, 0])
})

test.each([
  { links: 'stay equally long', roundTrips: [1600], isOverloaded: false },
  { links: 'vary as in a queue', roundTrips: [1600, 50, 900, 1600], isOverloaded: true },
])(
  'after two minutes of round trips that $links, the cluster is overloaded: $isOverloaded',
  ({ roundTrips, isOverloaded }) => {
    const detector = recordRise(createDetector(), [0, 0, 0])
    for (let i = 0; i <= 40; i++)
      for (const member of [1, 2, 3])
        detector.recordAck(member, roundTrips[i % roundTrips.length] ?? 0, 3000 * i)
    expect(detector.extraTime(120_000) > 0).toBe(isOverloaded)
  },
)

test.each([
  { size: 12, lastsMs: 6000 },
  { size: 100, lastsMs: 20_000 },
  { size: 1000, lastsMs: 30_000 },
])('among $size members, three late acks count for $lastsMs ms', ({ size, lastsMs }) => {
  const detector = recordRise(createDetector(size), [700, 700, 700])
  expect([detector.extraTime(lastsMs), detector.extraTime(lastsMs + 1)]).toEqual([500, 0])
})

test.each([
  { size: 12, needed: 3, lastsMs: 6000 },
  { size: 60, needed: 3, lastsMs: 12_000 },
  { size: 160, needed: 8, lastsMs: 12_000 },
  { size: 1000, needed: 50, lastsMs: 12_000 },
])(
  'among $size members, an overload needs $needed late refutations within $lastsMs ms',
  ({ size, needed, lastsMs }) => {
    const detector = createDetector(size)
    for (let member = 1; member <= needed; member++) {
      expect(detector.extraTime(0)).toBe(0)
      detector.recordRefutation(member, 1500, 200, 0)
    }
    expect([detector.extraTime(lastsMs), detector.extraTime(lastsMs + 1)]).toEqual([500, 0])
  },
)

test('late acks of members that were pinged for their silence count like refutations', () => {
  const detector = recordRise(createDetector(160), [0])
  for (let member = 1; member <= 8; member++) {
    expect(detector.extraTime(0)).toBe(0)
    detector.recordAck(2 * member + 1, 700, 0, false)
  }
  expect([detector.extraTime(12_000), detector.extraTime(12_001)]).toEqual([500, 0])
})

test('a late refutation does not take a late ack out of the sample', () => {
  const detector = recordRise(createDetector(1000), [700, 700, 700])
  detector.recordRefutation(1, 1500, 200, 0)
  expect(detector.extraTime(30_000)).toBe(500)
})

test.each([
  { silence: 1000, gossipInterval: 200, extraTime: 0 },
  { silence: 2500, gossipInterval: 200, extraTime: 1500 },
  { silence: 2500, gossipInterval: 2200, extraTime: 0 },
])(
  'refutations after $silence ms, with rounds every $gossipInterval ms, are an overload of $extraTime ms',
  ({ silence, gossipInterval, extraTime }) => {
    const detector = createDetector()
    for (const member of [1, 2, 3]) detector.recordRefutation(member, silence, gossipInterval, 0)
    expect(detector.extraTime(0)).toBe(extraTime)
  },
)

test('a member that is late with both an ack and a refutation counts once', () => {
  const detector = recordRise(createDetector(), [700, 700])
  for (const member of [1, 2]) detector.recordRefutation(member, 3000, 200, 0)
  expect(detector.extraTime(0)).toBe(0)
})

test('members that return after an absence of up to ten years count as late once, and then set their level', async () => {
  const tenYears = 10 * 365 * 86_400_000
  await fc.assert(
    fc.property(fc.integer({ min: 3_600_000, max: tenYears }), (absence) => {
      const detector = recordRise(createDetector(), [0, 0, 0])
      for (const member of [1, 2, 3]) detector.recordAck(member, 1200, absence)
      expect(detector.extraTime(absence)).toBe(1000)
      for (const member of [1, 2, 3]) detector.recordAck(member, 1200, absence)
      expect(detector.extraTime(absence)).toBe(0)
    }),
  )
})

test('after any round trips and any absences, the extra time is within slowMemberTimeout', async () => {
  const ack = fc.record({ member: fc.integer({ min: 1, max: 4 }), gap: anySpan, delay: anySpan })
  await forAll(fc.array(ack, { size: 'medium' }), (acks) => {
    const detector = createDetector()
    let now = 0
    const extraTimes = acks.map(({ member, gap, delay }) => {
      detector.recordAck(member, delay, (now += gap))
      return detector.extraTime(now)
    })
    const isWithin = (time: number): boolean => time >= 0 && time <= settings.slowMemberTimeout
    expect(extraTimes.filter((time) => !isWithin(time))).toEqual([])
  })
})
