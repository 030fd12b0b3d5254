/**
 * Fuzzes a running node with arbitrary well-formed messages, from and about known and unknown
 * members. The node must never throw and must keep a consistent view. The RUNS environment variable
 * sets the number of runs.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { at } from '../../src/base/assert.ts'
import type { Effect } from '../../src/base/machine.ts'
import { Random } from '../../src/base/random.ts'
import { computeClusterFingerprint } from '../../src/gossip/wire/cluster-identity.ts'
import type { GossipEvent } from '../../src/gossip/event.ts'
import { Gossip } from '../../src/gossip/gossip.ts'
import { hostIdFromWords, createIdentity, type Identity } from '../../src/gossip/identity.ts'
import { WIRE_NUMBER_LIMIT, type Rumor } from '../../src/gossip/wire/member-update.ts'
import type { Message } from '../../src/gossip/wire/message.ts'
import { createGossipSettings } from '../../src/gossip/settings.ts'
import { encodeMessage, message } from './arbitrary.ts'
import { createTestIdentity } from './fixture.ts'

const WALL = 1_700_000_000_000
const GENERATION = WALL / 1000

/**
 * The subjects of the rumors: the local node, eight peers (one in two generations), and an all-zero
 * host ID.
 */
const zeroIdentity = createIdentity({
  ...createTestIdentity(9),
  hostId: hostIdFromWords(0, 0, 0, 0),
  generation: GENERATION,
})
const known: Identity[] = [
  ...Array.from({ length: 9 }, (_, number) =>
    createTestIdentity(number, { generation: GENERATION }),
  ),
  createTestIdentity(1, { generation: GENERATION + 1 }),
  zeroIdentity,
]

const knownIdentity = fc.constantFrom(...known)
const knownInstanceId = knownIdentity.map(({ tag }) => tag)

/** Rewrites a random rumor so that it concerns a known identity. */
function retargetRumor(rumor: Rumor, subject: Identity): Rumor {
  if (rumor.kind === 'introduction') return { ...rumor, identity: subject }
  if (rumor.kind !== 'member-update') return { ...rumor, about: subject.tag }
  const accusers = rumor.accusers.map((accusation) => ({ ...accusation, by: at(known, 2).tag }))
  return { ...rumor, about: subject.tag, accusers }
}

const fuzzedMessage: fc.Arbitrary<Message> = fc
  .record({
    message,
    sender: knownInstanceId,
    subjects: fc.array(knownIdentity, { minLength: 5, maxLength: 5 }),
    retargetedCount: fc.integer({ min: 0, max: 5 }),
    incarnation: fc.oneof(fc.nat(3), fc.constantFrom(WIRE_NUMBER_LIMIT - 1, 2 ** 52 - 1)),
  })
  .map((drawn) => ({
    ...drawn.message,
    clusterFingerprint: computeClusterFingerprint('test'),
    clusterName: '',
    clusterId: '',
    sender: drawn.sender,
    incarnation: drawn.incarnation,
    rumors: drawn.message.rumors.map((rumor, i) =>
      i < drawn.retargetedCount ? retargetRumor(rumor, at(drawn.subjects, i)) : rumor,
    ),
    fetchRequests: drawn.message.fetchRequests.map((request, i) => ({
      ...request,
      about: at(drawn.subjects, i).tag,
    })),
  }))

const delivery = fc.record({
  message: fuzzedMessage,
  from: knownIdentity.map(({ address }) => address),
  via: fc.constantFrom('datagram', 'stream'),
  pause: fc.oneof(fc.constant(0), fc.nat(3000)),
})

class NodeUnderTest {
  readonly gossip: Gossip
  now = 0

  constructor(seed: number) {
    const { hostId, name, address, dc, rack, tokenCount, tokenDigest } = createTestIdentity(0)
    const attributes = { hostId, name, address, dc, rack, tokenCount, tokenDigest }
    const rest = { cluster: 'test', restored: null, wall: WALL, random: Random.from(seed) }
    this.gossip = new Gossip({ settings: createGossipSettings('lan'), ...attributes, ...rest }, 0)
    this.perform(this.gossip.command({ kind: 'start' }, 0))
  }

  /** Completes disk writes immediately and ignores other effects. */
  perform(effects: readonly Effect<GossipEvent>[]): void {
    for (const effect of effects) {
      if (effect.kind === 'persist') this.perform(this.gossip.stored(effect.ticket, true, this.now))
    }
  }

  advanceTo(until: number): void {
    for (let steps = 0; steps < 500 && this.gossip.wakeAt <= until; steps++) {
      this.now = Math.max(this.now, this.gossip.wakeAt)
      this.perform(this.gossip.wake(this.now))
    }
    this.now = Math.max(this.now, until)
  }
}

test('a node survives any sequence of well-formed messages with a consistent view', async () => {
  await fc.assert(
    fc.property(fc.nat(), fc.array(delivery, { maxLength: 30 }), (seed, deliveries) => {
      const subject = new NodeUnderTest(seed)
      for (const { message: sent, from, via, pause } of deliveries) {
        subject.advanceTo(subject.now + pause)
        subject.perform(subject.gossip.receive(from, encodeMessage(sent), via, subject.now))
      }
      subject.advanceTo(subject.now + 5000)
      const view = subject.gossip.view(subject.now)
      expect(new Set(view.members.map(({ hostId }) => hostId)).size).toBe(view.members.length)
      expect(subject.gossip.wakeAt).toBeGreaterThan(subject.now)
    }),
    { numRuns: Number(process.env['RUNS'] ?? 60) },
  )
})
