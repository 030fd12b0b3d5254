/**
 * Tests the content of outgoing gossip messages: what is always included for the recipient, and
 * that every rumor fits a datagram, so that none stays queued forever.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { at } from '../../src/base/assert.ts'
import { Writer } from '../../src/base/wire/bytes.ts'
import { MAX_SPENT_RUMORS } from '../../src/gossip/dissemination/spent-rumors.ts'
import type { MemberUpdate, Rumor } from '../../src/gossip/wire/member-update.ts'
import {
  ClusterIdentity,
  computeClusterFingerprint,
} from '../../src/gossip/wire/cluster-identity.ts'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.ts'
import { withMetadataEntry, type MetadataSet } from '../../src/gossip/wire/metadata-set.ts'
import { SELF, type MemberTable } from '../../src/gossip/table/members.ts'
import type { Message } from '../../src/gossip/wire/message.ts'
import { Outbox } from '../../src/gossip/outbox.ts'
import {
  type GossipSendOptions,
  ENCRYPTION_OVERHEAD_BYTES,
  MessageSender,
  RumorWriter,
} from '../../src/gossip/dissemination/message-sender.ts'
import { RUMOR_CONTENT, RumorQueue } from '../../src/gossip/dissemination/rumors.ts'
import {
  createProtocolSettings,
  createClocks,
  createTestIdentity,
  createMemberTable,
} from './fixture.ts'

const MAX_INLINE_BYTES = 256
const TO = '10.0.0.2:7946'

interface Sender {
  readonly members: MemberTable
  readonly rumors: RumorQueue
  readonly rumorWriter: RumorWriter
  readonly send: (options?: Partial<GossipSendOptions>) => Message
}

function createSender(datagram = 1400, forwardedReport?: MemberUpdate, buddy = true): Sender {
  const members = createMemberTable(4)
  const rumors = new RumorQueue(4)
  const outbox = new Outbox()
  const accusers = {
    accusers: () => [{ by: createTestIdentity(3).tag, phi: 9 }],
    getUnverifiedReport: () => forwardedReport,
  }
  const rumorWriter = new RumorWriter(members, accusers, MAX_INLINE_BYTES, datagram)
  const messageSender = new MessageSender(
    {
      members,
      rumors,
      rumorWriter,
      outbox,
      tombstones: { checkCanAcknowledge: () => true },
      clocks: createClocks(outbox),
    },
    new ClusterIdentity('test'),
    createProtocolSettings({ maxDatagramBytes: datagram, buddy }),
  )
  const send = (options: Partial<GossipSendOptions> = {}): Message => {
    messageSender.send({ kind: 'gossip' }, { to: TO, via: 'datagram', ...options })
    const effect = at(outbox.drain(), 0)
    if (effect.kind !== 'send' && effect.kind !== 'stream') throw new Error(effect.kind)
    if (effect.kind === 'send') {
      expect(effect.bytes.length).toBeLessThanOrEqual(datagram - ENCRYPTION_OVERHEAD_BYTES)
    }
    const message = decodeGossipMessage(effect.bytes, 65536)
    if ('kind' in message) throw new Error(message.reason)
    return message
  }
  return { members, rumors, rumorWriter, send }
}

function createMetadata(sizes: readonly number[]): MetadataSet {
  return sizes.reduce<MetadataSet>(
    (metadata, size, i) =>
      withMetadataEntry(metadata, { key: `k${i}`, version: i + 1, value: new Uint8Array(size) }),
    [],
  )
}

/** Sends messages until the rumor queue is empty, and returns all rumors sent. */
function sendAllRumors(sender: Sender): Rumor[] {
  const all: Rumor[] = []
  for (let sent = 0; sender.rumors.hasPending; sent++) {
    expect(sent).toBeLessThan(200)
    all.push(...sender.send().rumors)
  }
  return all
}

describe('a metadata rumor that has reached its send limit', () => {
  const SEND_LIMIT = 4

  /** Member 3 is suspected from the start, and others miss acks. */
  function spend(sizes: readonly number[], sender = createSender()): Sender {
    sender.rumors.spent.hasSignOfLoss = true
    sender.members.set(3, 'suspect', 0, 0)
    sender.members.setMetadata(SELF, createMetadata(sizes), sizes.length)
    sender.rumors.spread(SELF, RUMOR_CONTENT.metadata | RUMOR_CONTENT.state)
    expect(sendAllRumors(sender)).toHaveLength(SEND_LIMIT * (1 + sizes.length))
    return sender
  }

  const listKinds = ({ rumors }: Message): string[] => rumors.map(({ kind }) => kind)

  test('is piggybacked without its state, for three times that limit', () => {
    const sender = spend([10])
    const sent = Array.from({ length: 40 }, () => listKinds(sender.send())).flat()
    expect(sent).toEqual(Array.from({ length: 3 * SEND_LIMIT }, () => 'metadata'))
    expect(sender.rumors.spent.size).toBe(0)
  })

  test('expires unsent while no member is suspected', () => {
    const sender = spend([10])
    sender.members.set(3, 'alive', 1, 0)
    for (let i = 0; i < 3 * SEND_LIMIT; i++) expect(sender.send().rumors).toEqual([])
    sender.members.set(3, 'suspect', 1, 0)
    expect(sender.send().rumors).toEqual([])
  })

  test.each([{ via: 'stream' }, { skipRumors: true }, { skipSpentRumors: true }] as const)(
    'is left out of a message with %j',
    (options) => {
      expect(spend([10]).send(options).rumors).toEqual([])
    },
  )

  test('never fills a datagram beyond the least maxDatagramBytes', () => {
    expect(listKinds(spend([200, 150]).send())).toEqual(['metadata', 'metadata'])
    expect(listKinds(spend([250, 250]).send())).toEqual([])
  })

  test('follows the pending rumors, and is not revived by one about its member', () => {
    const sender = spend([10])
    sender.rumors.spread(SELF, RUMOR_CONTENT.state)
    expect(listKinds(sender.send())).toEqual(['member-update', 'metadata'])
    expect(listKinds(sender.send({ skipSpentRumors: true }))).toEqual(['member-update'])
  })

  test('ends with the next update of its member, or when that member is forgotten', () => {
    const updated = spend([10])
    updated.members.setMetadata(SELF, createMetadata([10, 10]), 2)
    updated.rumors.spread(SELF, RUMOR_CONTENT.metadata, 1)
    expect(updated.send().rumors).toMatchObject([{ kind: 'metadata', version: 2 }])
    const forgotten = spend([10])
    forgotten.rumors.forget(SELF)
    expect(forgotten.send().rumors).toEqual([])
  })

  test('makes way for newer ones', () => {
    const { spent } = new RumorQueue(4)
    for (let index = 0; index < 100; index++) spent.add(index, 0, SEND_LIMIT)
    spent.countDatagram()
    const written: number[] = []
    spent.fill(new Writer(10), 10, ({ index }) => written.push(index))
    expect(written).toEqual(Array.from({ length: MAX_SPENT_RUMORS }, (_, i) => 99 - i))
  })
})

describe('every rumor is eventually sent', () => {
  test.each([[512], [1400]])(
    'in datagrams of %d bytes, for any metadata sizes',
    async (datagram) => {
      const sizes = fc.array(fc.oneof(fc.nat(300), fc.constantFrom(255, 256, 257)), {
        maxLength: 12,
      })
      await fc.assert(
        fc.property(sizes, fc.boolean(), (list, introduced) => {
          const sender = createSender(datagram)
          sender.members.setMetadata(SELF, createMetadata(list), list.length)
          sender.rumors.spread(
            SELF,
            RUMOR_CONTENT.metadata | (introduced ? RUMOR_CONTENT.introduction : 0),
          )
          sender.rumors.spread(1, RUMOR_CONTENT.state)
          const sent = sendAllRumors(sender)
          const versions = sent.map((rumor) =>
            rumor.kind === 'metadata' || rumor.kind === 'version' ? rumor.version : 0,
          )
          expect(Math.max(...versions)).toBe(list.length)
          if (introduced) expect(sent.some(({ kind }) => kind === 'introduction')).toBe(true)
        }),
      )
    },
  )

  test('with small metadata inline, and only the version from the first large entry on', () => {
    const sender = createSender()
    sender.members.setMetadata(SELF, createMetadata([10, 20, MAX_INLINE_BYTES + 1, 30]), 4)
    sender.rumors.spread(SELF, RUMOR_CONTENT.metadata, 1)
    expect(sender.send().rumors).toMatchObject([
      { kind: 'metadata', previousVersion: 1, version: 2 },
      { kind: 'version', version: 4 },
    ])
  })
})

describe('an outgoing message', () => {
  test('notifies a suspected recipient of the suspicion and its confirmations', () => {
    const sender = createSender()
    sender.members.set(2, 'suspect', 5, 0)
    expect(sender.send({ index: 1 }).rumors).toEqual([])
    const accusers = [{ by: createTestIdentity(3).tag, phi: 9 }]
    const update = {
      kind: 'member-update',
      about: createTestIdentity(2).tag,
      state: 'suspect',
      incarnation: 5,
      accusers,
    }
    expect(sender.send({ index: 2, skipRumors: true }).rumors).toEqual([update])
  })

  test('without the buddy system omits a suspicion of the recipient, but still reports it down', () => {
    const sender = createSender(1400, undefined, false)
    sender.members.set(2, 'suspect', 5, 0)
    expect(sender.send({ index: 2, skipRumors: true }).rumors).toEqual([])
    sender.members.set(2, 'down', 5, 0)
    expect(sender.send({ index: 2, skipRumors: true }).rumors).toMatchObject([{ state: 'down' }])
  })

  test("forwards another node's down rumor unchanged", () => {
    const about = createTestIdentity(2).tag
    const forwardedReport: MemberUpdate = {
      kind: 'member-update',
      about,
      state: 'down',
      incarnation: 7,
      accusers: [],
    }
    const sender = createSender(1400, forwardedReport)
    sender.rumors.spread(2, RUMOR_CONTENT.state)
    expect(sender.send().rumors).toEqual([forwardedReport])
  })

  test('introduces the sender and the cluster name on request', () => {
    const sender = createSender()
    sender.members.setMetadata(SELF, createMetadata([10]), 1)
    const { clusterName, rumors } = sender.send({ introduce: true })
    expect(clusterName).toBe('test')
    expect(rumors).toMatchObject([
      { kind: 'introduction', identity: createTestIdentity(0), state: 'alive' },
      { kind: 'metadata', version: 1 },
    ])
  })
})

test('the message header carries the sender, its incarnation, the cluster and the table digest', () => {
  const sender = createSender()
  sender.members.set(SELF, 'alive', 6, 0)
  expect(sender.send({ requestsIntroduction: true })).toMatchObject({
    clusterFingerprint: computeClusterFingerprint('test'),
    sender: createTestIdentity(0).tag,
    incarnation: 6,
    digest: sender.members.digest,
    requestsIntroduction: true,
  })
})

test('only rumors about departed members carry a tombstone age', () => {
  const sender = createSender()
  sender.members.set(2, 'left', 0, 1000)
  sender.rumorWriter.setTime(8999)
  sender.rumors.spread(2, RUMOR_CONTENT.introduction)
  sender.rumors.spread(3, RUMOR_CONTENT.introduction)
  expect(sender.send().rumors).toMatchObject([
    { identity: createTestIdentity(2), state: 'left', age: 7 },
    { identity: createTestIdentity(3), state: 'alive', age: 0 },
  ])
})
