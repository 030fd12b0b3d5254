/**
 * Tests anti-entropy between member tables of very different sizes. Every message must fit its
 * transport, even with the smallest datagram size, and the tables must converge.
 */
import { describe, expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.js'
import type { Address } from '../../src/base/machine.js'
import { ClusterIdentity } from '../../src/gossip/wire/cluster-identity.js'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.js'
import { Counters } from '../../src/gossip/counters.js'
import { SELF, type MemberTable } from '../../src/gossip/table/members.js'
import type { Message } from '../../src/gossip/wire/message.js'
import { Outbox } from '../../src/gossip/outbox.js'
import {
  ENCRYPTION_OVERHEAD_BYTES,
  MAX_SENT_FRAME_BYTES,
  MessageSender,
  RumorWriter,
} from '../../src/gossip/dissemination/message-sender.js'
import { RumorQueue } from '../../src/gossip/dissemination/rumors.js'
import { AntiEntropy } from '../../src/gossip/dissemination/anti-entropy.js'
import { createClocks, createTestIdentity, createMemberTable } from './fixture.js'
import { createGossipSettings } from '../../src/gossip/settings.js'

interface Peer {
  readonly members: MemberTable
  readonly outbox: Outbox
  readonly sync: AntiEntropy
}

const noSuspicions = { accusers: () => [], getUnverifiedReport: () => undefined }

function createPeer(members: MemberTable, datagram: number): Peer {
  const outbox = new Outbox()
  const rumors = new RumorQueue(4)
  const rumorWriter = new RumorWriter(members, noSuspicions, 256, datagram)
  const post = new MessageSender(
    {
      members,
      rumors,
      rumorWriter,
      outbox,
      tombstones: { checkCanAcknowledge: () => true },
      clocks: createClocks(outbox),
    },
    new ClusterIdentity('test'),
    createGossipSettings('lan', { datagram }),
  )
  const sync = new AntiEntropy(1000, {
    members,
    rumorWriter,
    messageSender: post,
    counters: new Counters(),
  })
  return { members, outbox, sync }
}

interface Sent {
  readonly to: Address
  readonly via: 'datagram' | 'stream'
  readonly size: number
  readonly message: Message
}

function drainSent(side: Peer): Sent[] {
  return side.outbox.drain().flatMap((effect) => {
    if (effect.kind !== 'send' && effect.kind !== 'stream') return []
    const message = decodeGossipMessage(effect.bytes, MAX_SENT_FRAME_BYTES)
    if ('kind' in message) throw new Error(`sent junk: ${message.reason}`)
    const via = effect.kind === 'stream' ? 'stream' : 'datagram'
    return [{ to: effect.to, via, size: effect.bytes.length, message }]
  })
}

/**
 * Runs one anti-entropy exchange initiated by `a`.
 * @returns all messages, in order
 */
function runAntiEntropy(a: Peer, b: Peer, rowOfB: number, rowOfA: number): Sent[] {
  a.sync.startSync(rowOfB, 'datagram', 0)
  const all: Sent[] = []
  let [sender, receiver, rowOfSpeaker] = [a, b, rowOfA]
  for (let turn = 0; turn < 8; turn++) {
    const sent = drainSent(sender)
    all.push(...sent)
    for (const { message, via } of sent) deliver(receiver, message, via, rowOfSpeaker)
    const next = [receiver, sender, rowOfSpeaker === rowOfA ? rowOfB : rowOfA] as const
    ;[sender, receiver, rowOfSpeaker] = next
  }
  return all
}

function deliver(side: Peer, message: Message, via: 'datagram' | 'stream', row: number): void {
  const { members, sync } = side
  for (const rumor of message.rumors) {
    if (rumor.kind !== 'introduction') continue
    const { identity, state, incarnation } = rumor
    if (members.indexOfHost(identity.hostId) < 0) members.add({ identity, state, incarnation }, 0)
  }
  const peer = { to: members.identity(row).address, via, index: row }
  if (message.buckets.length > 0) sync.handleBucketHashes(message.buckets, peer)
  if (message.memberDigests !== null) sync.handleMemberDigests(message.memberDigests, peer)
  if (message.fetchRequests.length > 0) sync.handleFetchRequests(message.fetchRequests, peer)
}

/** Creates a node that knows only itself and node 0. */
function createJoiningPeer(number: number, datagram: number): Peer {
  const members = createMemberTable(0)
  members.add({ identity: createTestIdentity(number), state: 'alive', incarnation: 0 }, 0)
  members.add({ identity: createTestIdentity(0), state: 'alive', incarnation: 0 }, 0)
  return createPeer(members, datagram)
}

describe.each([
  [3, 1400],
  [100, 1400],
  [700, 512],
  [9000, 1400],
])('anti-entropy with %d members and %d-byte datagrams', (size, datagram) => {
  test('converges if the joining node initiates', () => {
    const large = createPeer(createMemberTable(size), datagram)
    const small = createJoiningPeer(size, datagram)
    const rowOfSmall = large.members.add(small.members.member(SELF), 0)
    const sent = runAntiEntropy(small, large, 1, rowOfSmall)
    expect(small.members.size).toBe(size + 1)
    expect(small.members.digest).toBe(large.members.digest)
    for (const { via, size: bytes } of sent) {
      expect(bytes).toBeLessThanOrEqual(
        via === 'stream' ? MAX_SENT_FRAME_BYTES : datagram - ENCRYPTION_OVERHEAD_BYTES,
      )
    }
  })

  test('converges if the existing member initiates', () => {
    const large = createPeer(createMemberTable(size), datagram)
    const small = createJoiningPeer(size, datagram)
    const rowOfSmall = large.members.add(small.members.member(SELF), 0)
    runAntiEntropy(large, small, rowOfSmall, 1)
    expect(small.members.digest).toBe(large.members.digest)
  })
})

test('a reply with maximal incarnations and versions is sent over a stream', () => {
  const large = createPeer(createMemberTable(80), 1400)
  for (let row = 1; row < 80; row++) {
    large.members.set(row, 'alive', 2 ** 48 - 1, 0)
    large.members.setMetadata(row, [], 2 ** 48 - 1)
  }
  large.sync.handleBucketHashes([1], {
    to: createTestIdentity(1).address,
    via: 'datagram',
    index: 1,
  })
  expect(at(drainSent(large), 0).via).toBe('stream')
})

test('anti-entropy still runs every ten seconds on a node that keeps postponing it', () => {
  const side = createPeer(createMemberTable(3), 1400)
  const shown = { digest: side.members.digest + 1, acknowledgesTombstones: true }
  const begun: number[] = []
  for (let now = 0; now < 60_000; now += 100) {
    side.sync.postponeUntil(now + 150)
    side.sync.handlePeerDigest(1, shown, -Infinity, now)
    if (drainSent(side).length > 0) begun.push(now)
  }
  expect(begun).toEqual([0, 10_000, 20_000, 30_000, 40_000, 50_000])
})

test('a pull request from a suspected member is answered', () => {
  const side = createPeer(createMemberTable(3), 1400)
  side.members.set(1, 'suspect', 0, 0)
  const asking = { to: createTestIdentity(1).address, via: 'datagram', index: 1 } as const
  side.sync.handleFetchRequests([{ about: createTestIdentity(2).tag, afterVersion: 0 }], asking)
  expect(at(drainSent(side), 0).message.rumors).toMatchObject([{ identity: { name: 'n2' } }])
})
