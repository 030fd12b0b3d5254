/**
 * Tests anti-entropy between member tables of very different sizes. Every message must fit its
 * transport, even with the smallest datagram size, and the tables must converge.
 */
import { describe, expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.js'
import type { Address } from '../../src/base/machine.js'
import { ClusterIdentity } from '../../src/gossip/wire/cluster-identity.js'
import { decode } from '../../src/gossip/wire/codec.js'
import { Counters } from '../../src/gossip/counters.js'
import { SELF, type Members } from '../../src/gossip/table/members.js'
import type { Message } from '../../src/gossip/wire/message.js'
import { Outbox } from '../../src/gossip/outbox.js'
import {
  ENCRYPTION_RESERVE,
  FRAME_MAX,
  MessageSender,
  RumorWriter,
} from '../../src/gossip/dissemination/message-sender.js'
import { Rumors } from '../../src/gossip/dissemination/rumors.js'
import { Sync } from '../../src/gossip/dissemination/sync.js'
import { clocksOf, node, tableOf } from './fixture.js'
import { settingsFor } from '../../src/gossip/settings.js'

interface Side {
  readonly members: Members
  readonly outbox: Outbox
  readonly sync: Sync
}

const nobodyAccuses = { accusers: () => [], passed: () => undefined }

function sideOf(members: Members, datagram: number): Side {
  const outbox = new Outbox()
  const rumors = new Rumors(4)
  const rumorWriter = new RumorWriter(members, nobodyAccuses, 256, datagram)
  const post = new MessageSender(
    {
      members,
      rumors,
      rumorWriter,
      outbox,
      tombstones: { settled: true },
      clocks: clocksOf(outbox),
    },
    new ClusterIdentity('test'),
    settingsFor('lan', { datagram }),
  )
  const sync = new Sync(1000, { members, rumorWriter, post, counters: new Counters() })
  return { members, outbox, sync }
}

interface Sent {
  readonly to: Address
  readonly via: 'datagram' | 'stream'
  readonly size: number
  readonly message: Message
}

function sentBy(side: Side): Sent[] {
  return side.outbox.drain().flatMap((effect) => {
    if (effect.kind !== 'send' && effect.kind !== 'stream') return []
    const message = decode(effect.bytes, FRAME_MAX)
    if ('kind' in message) throw new Error(`sent junk: ${message.reason}`)
    const via = effect.kind === 'stream' ? 'stream' : 'datagram'
    return [{ to: effect.to, via, size: effect.bytes.length, message }]
  })
}

/**
 * Runs one anti-entropy exchange initiated by `a`.
 * @returns all messages, in order
 */
function repair(a: Side, b: Side, rowOfB: number, rowOfA: number): Sent[] {
  a.sync.begin(rowOfB, 'datagram', 0)
  const all: Sent[] = []
  let [speaker, listener, rowOfSpeaker] = [a, b, rowOfA]
  for (let turn = 0; turn < 8; turn++) {
    const sent = sentBy(speaker)
    all.push(...sent)
    for (const { message, via } of sent) take(listener, message, via, rowOfSpeaker)
    const next = [listener, speaker, rowOfSpeaker === rowOfA ? rowOfB : rowOfA] as const
    ;[speaker, listener, rowOfSpeaker] = next
  }
  return all
}

function take(side: Side, message: Message, via: 'datagram' | 'stream', row: number): void {
  const { members, sync } = side
  for (const rumor of message.rumors) {
    if (rumor.kind !== 'introduction') continue
    const { identity, state, incarnation } = rumor
    if (members.rowOfHost(identity.hostId) < 0) members.add({ identity, state, incarnation }, 0)
  }
  const peer = { to: members.identity(row).address, via, row }
  if (message.buckets.length > 0) sync.buckets(message.buckets, peer)
  if (message.rows !== null) sync.rows(message.rows, peer)
  if (message.wants.length > 0) sync.wants(message.wants, peer)
}

/** Creates a node that knows only itself and node 0. */
function newcomer(number: number, datagram: number): Side {
  const members = tableOf(0)
  members.add({ identity: node(number), state: 'alive', incarnation: 0 }, 0)
  members.add({ identity: node(0), state: 'alive', incarnation: 0 }, 0)
  return sideOf(members, datagram)
}

describe.each([
  [3, 1400],
  [100, 1400],
  [700, 512],
  [9000, 1400],
])('anti-entropy with %d members and %d-byte datagrams', (size, datagram) => {
  test('converges if the joining node initiates', () => {
    const large = sideOf(tableOf(size), datagram)
    const small = newcomer(size, datagram)
    const rowOfSmall = large.members.add(small.members.member(SELF), 0)
    const sent = repair(small, large, 1, rowOfSmall)
    expect(small.members.size).toBe(size + 1)
    expect(small.members.digest).toBe(large.members.digest)
    for (const { via, size: bytes } of sent) {
      expect(bytes).toBeLessThanOrEqual(
        via === 'stream' ? FRAME_MAX : datagram - ENCRYPTION_RESERVE,
      )
    }
  })

  test('converges if the existing member initiates', () => {
    const large = sideOf(tableOf(size), datagram)
    const small = newcomer(size, datagram)
    const rowOfSmall = large.members.add(small.members.member(SELF), 0)
    repair(large, small, rowOfSmall, 1)
    expect(small.members.digest).toBe(large.members.digest)
  })
})

test('a reply with maximal incarnations and versions is sent over a stream', () => {
  const large = sideOf(tableOf(80), 1400)
  for (let row = 1; row < 80; row++) {
    large.members.set(row, 'alive', 2 ** 48 - 1, 0)
    large.members.setFacts(row, [], 2 ** 48 - 1)
  }
  large.sync.buckets([1], { to: node(1).address, via: 'datagram', row: 1 })
  expect(at(sentBy(large), 0).via).toBe('stream')
})

test('anti-entropy still runs every ten seconds on a node that keeps postponing it', () => {
  const side = sideOf(tableOf(3), 1400)
  const shown = { digest: side.members.digest + 1, settled: true }
  const begun: number[] = []
  for (let now = 0; now < 60_000; now += 100) {
    side.sync.putOff(now + 150)
    side.sync.noticed(1, shown, -Infinity, now)
    if (sentBy(side).length > 0) begun.push(now)
  }
  expect(begun).toEqual([0, 10_000, 20_000, 30_000, 40_000, 50_000])
})

test('a pull request from a suspected member is answered', () => {
  const side = sideOf(tableOf(3), 1400)
  side.members.set(1, 'suspect', 0, 0)
  const asking = { to: node(1).address, via: 'datagram', row: 1 } as const
  side.sync.wants([{ about: node(2).tag, after: 0 }], asking)
  expect(at(sentBy(side), 0).message.rumors).toMatchObject([{ identity: { name: 'n2' } }])
})
