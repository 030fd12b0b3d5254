/**
 * Tests anti-entropy between member tables of very different sizes. Every message must fit its
 * transport, even with the smallest datagram size, and the tables must converge.
 */
import { describe, expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.ts'
import type { Address } from '../../src/base/machine.ts'
import { ClusterIdentity } from '../../src/gossip/wire/cluster-identity.ts'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.ts'
import { Counters } from '../../src/gossip/counters.ts'
import { SELF, type MemberTable } from '../../src/gossip/table/members.ts'
import type { Message } from '../../src/gossip/wire/message.ts'
import { Outbox } from '../../src/gossip/outbox.ts'
import {
  ENCRYPTION_OVERHEAD_BYTES,
  MAX_SENT_FRAME_BYTES,
  MessageSender,
  RumorWriter,
} from '../../src/gossip/dissemination/message-sender.ts'
import { RumorQueue } from '../../src/gossip/dissemination/rumors.ts'
import { AntiEntropy } from '../../src/gossip/dissemination/anti-entropy.ts'
import {
  createProtocolSettings,
  createClocks,
  createTestIdentity,
  createMemberTable,
} from './fixture.ts'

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
    createProtocolSettings({ maxDatagramBytes: datagram }),
  )
  const sync = new AntiEntropy(1000, {
    members,
    rumorWriter,
    messageSender,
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

function drainSent(node: Peer): Sent[] {
  return node.outbox.drain().flatMap((effect) => {
    if (effect.kind !== 'send' && effect.kind !== 'stream') return []
    const message = decodeGossipMessage(effect.bytes, MAX_SENT_FRAME_BYTES)
    if ('kind' in message) throw new Error(`sent a malformed message: ${message.reason}`)
    const via = effect.kind === 'stream' ? 'stream' : 'datagram'
    return [{ to: effect.to, via, size: effect.bytes.length, message }]
  })
}

/**
 * Runs one anti-entropy exchange initiated by `a`.
 * @returns all messages, in order
 */
function runAntiEntropy(a: Peer, b: Peer, indexOfB: number, indexOfA: number): Sent[] {
  a.sync.startSync(indexOfB, 'datagram', 0)
  const messages: Sent[] = []
  let sender = a
  let receiver = b
  let senderIndex = indexOfA
  for (let turn = 0; turn < 8; turn++) {
    const sent = drainSent(sender)
    messages.push(...sent)
    for (const { message, via } of sent) deliver(receiver, message, via, senderIndex)
    const next = [receiver, sender, senderIndex === indexOfA ? indexOfB : indexOfA] as const
    ;[sender, receiver, senderIndex] = next
  }
  return messages
}

function deliver(node: Peer, message: Message, via: 'datagram' | 'stream', index: number): void {
  const { members, sync } = node
  for (const rumor of message.rumors) {
    if (rumor.kind !== 'introduction') continue
    const { identity, state, incarnation } = rumor
    if (members.indexOfHost(identity.hostId) < 0) members.add({ identity, state, incarnation }, 0)
  }
  const peer = { to: members.identity(index).address, via, index }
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
  { size: 3, datagram: 1400 },
  { size: 100, datagram: 1400 },
  { size: 700, datagram: 512 },
  { size: 9000, datagram: 1400 },
])('anti-entropy with $size members and $datagram-byte datagrams', ({ size, datagram }) => {
  test('converges if the joining node initiates', () => {
    const large = createPeer(createMemberTable(size), datagram)
    const small = createJoiningPeer(size, datagram)
    const indexOfSmall = large.members.add(small.members.member(SELF), 0)
    const sent = runAntiEntropy(small, large, 1, indexOfSmall)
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
    const indexOfSmall = large.members.add(small.members.member(SELF), 0)
    runAntiEntropy(large, small, indexOfSmall, 1)
    expect(small.members.digest).toBe(large.members.digest)
  })
})

test('a reply with maximal incarnations and versions is sent over a stream', () => {
  const large = createPeer(createMemberTable(80), 1400)
  for (let index = 1; index < 80; index++) {
    large.members.set(index, 'alive', 2 ** 48 - 1, 0)
    large.members.setMetadata(index, [], 2 ** 48 - 1)
  }
  large.sync.handleBucketHashes([1], {
    to: createTestIdentity(1).address,
    via: 'datagram',
    index: 1,
  })
  expect(at(drainSent(large), 0).via).toBe('stream')
})

test('a pull request from a suspected member is answered', () => {
  const node = createPeer(createMemberTable(3), 1400)
  node.members.set(1, 'suspect', 0, 0)
  const requester = { to: createTestIdentity(1).address, via: 'datagram', index: 1 } as const
  node.sync.handleFetchRequests([{ about: createTestIdentity(2).tag, afterVersion: 0 }], requester)
  expect(at(drainSent(node), 0).message.rumors).toMatchObject([{ identity: { name: 'n2' } }])
})

/** Reports a differing table hash once a second for 45 s, and returns when runs used a stream. */
function listStreamRunTimes(getDifference: (now: number) => number, isBusy: boolean): number[] {
  const node = createPeer(createMemberTable(3), 1400)
  const times: number[] = []
  for (let now = 0; now < 45_000; now += 1000) {
    if (isBusy) node.members.setMetadata(2, [], now)
    const digest = (node.members.digest + getDifference(now)) >>> 0
    node.sync.handlePeerDigest(1, { digest, acknowledgesTombstones: true }, -Infinity, now)
    if (drainSent(node).some(({ via }) => via === 'stream')) times.push(now)
  }
  return times
}

test('only a difference that lasts gets a run over a stream, and datagrams follow each', () => {
  expect(listStreamRunTimes(() => 1, false)).toEqual([10_000, 30_000])
  expect(listStreamRunTimes(() => 1, true)).toEqual([10_000, 21_000, 32_000, 43_000])
  expect(listStreamRunTimes((now) => now + 1, true)).toEqual([])
})
