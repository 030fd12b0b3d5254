/**
 * Tests the content of outgoing gossip messages: what is always included for the recipient, and
 * that every rumor fits a datagram, so that none stays queued forever.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { at } from '../../src/base/assert.js'
import type { MemberUpdate, Rumor } from '../../src/gossip/wire/member-update.js'
import {
  ClusterIdentity,
  computeClusterFingerprint,
} from '../../src/gossip/wire/cluster-identity.js'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.js'
import { withMetadataEntry, type MetadataSet } from '../../src/gossip/wire/metadata-set.js'
import { SELF, type MemberTable } from '../../src/gossip/table/members.js'
import type { Message } from '../../src/gossip/wire/message.js'
import { Outbox } from '../../src/gossip/outbox.js'
import {
  type GossipSendOptions,
  ENCRYPTION_OVERHEAD_BYTES,
  MessageSender,
  RumorWriter,
} from '../../src/gossip/dissemination/message-sender.js'
import { RUMOR_CONTENT, RumorQueue } from '../../src/gossip/dissemination/rumors.js'
import {
  createProtocolSettings,
  createClocks,
  createTestIdentity,
  createMemberTable,
} from './fixture.js'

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

describe('every rumor is eventually sent', () => {
  test.each([[512], [1400]])('in datagrams of %d bytes, for any metadata sizes', (datagram) => {
    const sizes = fc.array(fc.oneof(fc.nat(300), fc.constantFrom(255, 256, 257)), { maxLength: 12 })
    fc.assert(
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
  })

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
