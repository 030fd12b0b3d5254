/**
 * Tests that each input of the silence estimate reaches the time at which a member is marked down.
 * The observer is cut off and receives only crafted messages, so these times are exact for any seed.
 */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import type { InstanceId } from '../../../src/gossip/identity.ts'
import { decodeGossipMessage } from '../../../src/gossip/wire/codec.ts'
import { findEvents, getGossipView, nth, runUntilSent } from './cluster-helpers.ts'
import { encodeCraftedMessage, type CraftedMessage } from './crafted-messages.ts'

const MEMBERS = 16
/** The default `suspicionFactor` gives a confirmed suspicion 1.4 s times log10 N. */
const CONFIRMED_MS = 1400 * Math.log10(MEMBERS)
/** A refutation is late after five gossip rounds. */
const PROMPT_REFUTATION_MS = 1000
/** How long a late refutation counts towards an overload among this many members. */
const OVERLOAD_WINDOW_MS = 6000

/** A node whose own probes do not fail during a test, so that only the test's rumors count. */
class Observer {
  readonly world = new World({
    seed: 1,
    settings: { monitoredPeers: 0, indirectProbeTimeout: 30_000 },
  })
  readonly hosts = Array.from({ length: MEMBERS }, (_, i) => this.world.add(`n${i + 1}`))
  readonly host = nth(this.hosts, 0)
  readonly victim = nth(this.hosts, 1)
  private readonly accusers = this.hosts.slice(2, 5)
  /** The members that have no other role. */
  readonly bystanders = this.hosts.slice(5)
  /** The incarnation with which each member last refuted a suspicion. */
  private readonly incarnations = new Map<VirtualHost, number>()

  constructor() {
    this.world.settle(this.hosts)
    this.world.run(1000)
    this.world.network.passes = () => false
  }

  get overload(): number | undefined {
    return getGossipView(this.world, this.host).overload
  }

  receive(from: VirtualHost, fields: Omit<CraftedMessage, 'sender'>): void {
    const bytes = encodeCraftedMessage({ sender: getInstanceId(from), ...fields })
    this.world.inject(this.host.address, from.address, bytes)
  }

  /** Gossips a member's state to the observer. Three accusers confirm a suspicion fully. */
  report(member: VirtualHost, state: 'alive' | 'suspect' | 'down', accuserCount = 3): void {
    const accusers = this.accusers
      .slice(0, accuserCount)
      .map((host) => ({ by: getInstanceId(host), phi: 8 }))
    const about = getInstanceId(member)
    const incarnation = this.incarnations.get(member) ?? 0
    this.receive(nth(this.accusers, 0), {
      rumors: [{ kind: 'member-update', about, state, incarnation, accusers }],
    })
  }

  /** Has these members suspected, and lets them refute that after the given time. */
  refuteAfter(members: readonly VirtualHost[], silenceMs: number): void {
    for (const member of members) this.report(member, 'suspect', 1)
    this.world.run(silenceMs)
    for (const member of members) {
      this.countRefutation(member)
      this.report(member, 'alive', 0)
    }
  }

  /** Three late refutations show an overload. */
  causeOverload(latenessMs: number): void {
    this.refuteAfter(this.bystanders.slice(0, 3), PROMPT_REFUTATION_MS + latenessMs)
  }

  /** Each suspicion of itself that the observer has to refute adds one point. */
  worsenHealth(points: number): void {
    for (let i = 0; i < points; i++) {
      this.report(this.host, 'suspect', 1)
      this.countRefutation(this.host)
    }
  }

  /** Returns the time from now until the observer marks the victim down. */
  measureVerdict(): number {
    const since = this.world.now
    const findVerdict = () =>
      findEvents(this.world, 'member.down', since).find(({ by }) => by === this.host.name)
    this.world.until(() => findVerdict() !== undefined, 20_000)
    const { at, event } = assertDefined(findVerdict(), 'a verdict')
    expect(event.member.name).toBe(this.victim.name)
    return at - since
  }

  private countRefutation(member: VirtualHost): void {
    this.incarnations.set(member, (this.incarnations.get(member) ?? 0) + 1)
  }
}

function getInstanceId({ node }: VirtualHost): InstanceId {
  return assertDefined(node, 'a running node').table.identity(0).tag
}

test.each([
  { accusers: 3, factor: 1 },
  { accusers: 1, factor: 6 },
])(
  'a suspicion with $accusers accusers lasts $factor times the time for the size of the cluster',
  ({ accusers, factor }) => {
    const observer = new Observer()
    observer.report(observer.victim, 'suspect', accusers)
    expect(observer.measureVerdict()).toBeCloseTo(factor * CONFIRMED_MS, -1)
  },
)

describe.each([
  {
    input: 'an earlier silence of the member',
    arrange: (observer: Observer) => observer.refuteAfter([observer.victim], 3200),
    // Twice the mean over 64 heartbeat periods, at a threshold of 8.
    addedMs: 2 * (3200 / 64) * 8 * Math.LN10,
  },
  {
    input: 'an overload',
    arrange: (observer: Observer) => observer.causeOverload(300),
    // A suspicion and its refutation wait in six queues.
    addedMs: 6 * 300,
  },
  {
    input: 'poor local health',
    arrange: (observer: Observer) => observer.worsenHealth(2),
    // A quarter for each point.
    addedMs: CONFIRMED_MS / 2,
  },
])('$input', ({ arrange, addedMs }) => {
  test('lengthens a suspicion', () => {
    const observer = new Observer()
    arrange(observer)
    observer.report(observer.victim, 'suspect')
    expect(observer.measureVerdict()).toBeCloseTo(CONFIRMED_MS + addedMs, -1)
  })

  test('delays the acceptance of a down report', () => {
    const observer = new Observer()
    arrange(observer)
    observer.report(observer.victim, 'down')
    expect(observer.measureVerdict()).toBeCloseTo(addedMs, -1)
  })
})

test('a running suspicion is shortened when an overload ends', () => {
  const observer = new Observer()
  observer.causeOverload(2000)
  observer.report(observer.victim, 'suspect')
  const elapsedMs = observer.measureVerdict()
  expect(elapsedMs).toBeGreaterThan(OVERLOAD_WINDOW_MS)
  // The node notices the end within one probe period, and then sends two final pings.
  expect(elapsedMs).toBeLessThanOrEqual(OVERLOAD_WINDOW_MS + 1000 + 2 * 120 + 1)
})

test('a running suspicion is shortened when the cluster shrinks', () => {
  const observer = new Observer()
  observer.report(observer.victim, 'suspect')
  for (const { hostId } of observer.bystanders.slice(0, MEMBERS - 10))
    observer.world.sendCommand(observer.host, { kind: 'ban', hostId, as: 'left' })
  expect(observer.measureVerdict()).toBeCloseTo(1400, -1)
})

test('a running suspicion is shortened when local health recovers', () => {
  const observer = new Observer()
  const acks: (() => void)[] = []
  runUntilSent(observer.world, ({ from, to, bytes }) => {
    const target = observer.bystanders.find(({ address }) => address === to)
    const message = decodeGossipMessage(bytes, bytes.length)
    if (from !== observer.host || target === undefined || 'kind' in message) return false
    const { body } = message
    if (body.kind === 'ping')
      acks.push(() => observer.receive(target, { body: { kind: 'ack', seq: body.seq } }))
    return acks.length > 0
  })
  observer.worsenHealth(1)
  observer.report(observer.victim, 'suspect')
  nth(acks, 0)()
  expect(observer.measureVerdict()).toBeCloseTo(CONFIRMED_MS, -1)
})

test('refutations that are only as late as the slowed gossip do not prolong an overload', () => {
  const observer = new Observer()
  observer.causeOverload(1000)
  observer.refuteAfter(observer.bystanders.slice(3, 6), 2 * PROMPT_REFUTATION_MS)
  expect(observer.overload).toBeGreaterThan(0)
  observer.world.run(OVERLOAD_WINDOW_MS - PROMPT_REFUTATION_MS)
  expect(observer.overload).toBe(0)
})
