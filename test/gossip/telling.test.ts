/**
 * Tests the content of outgoing gossip messages: what is always included for the recipient, and
 * that every rumor fits a datagram, so that none stays queued forever.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { at } from '../../src/base/assert.js'
import type { Claim, Rumor } from '../../src/gossip/wire/claim.js'
import { ClusterIdentity, markOf } from '../../src/gossip/wire/cluster-identity.js'
import { decode } from '../../src/gossip/wire/codec.js'
import { withFact, type Facts } from '../../src/gossip/wire/fact-set.js'
import { SELF, type Members } from '../../src/gossip/table/members.js'
import type { Message } from '../../src/gossip/wire/message.js'
import { Outbox } from '../../src/gossip/outbox.js'
import {
  type Dispatch,
  ENCRYPTION_RESERVE,
  MessageSender,
  RumorWriter,
} from '../../src/gossip/dissemination/message-sender.js'
import { NEWS, Rumors } from '../../src/gossip/dissemination/rumors.js'
import { clocksOf, node, tableOf } from './fixture.js'
import { settingsFor } from '../../src/gossip/settings.js'

const INLINE = 256
const TO = '10.0.0.2:7946'

interface Speaker {
  readonly members: Members
  readonly rumors: Rumors
  readonly rumorWriter: RumorWriter
  readonly send: (dispatch?: Partial<Dispatch>) => Message
}

function speaker(datagram = 1400, passed?: Claim, buddy = true): Speaker {
  const [members, rumors, outbox] = [tableOf(4), new Rumors(4), new Outbox()]
  const accusers = { accusers: () => [{ by: node(3).tag, phi: 9 }], passed: () => passed }
  const rumorWriter = new RumorWriter(members, accusers, INLINE, datagram)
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
    settingsFor('lan', { datagram, buddy }),
  )
  const send = (dispatch: Partial<Dispatch> = {}): Message => {
    post.send({ kind: 'gossip' }, { to: TO, via: 'datagram', ...dispatch })
    const effect = at(outbox.drain(), 0)
    if (effect.kind !== 'send' && effect.kind !== 'stream') throw new Error(effect.kind)
    if (effect.kind === 'send') {
      expect(effect.bytes.length).toBeLessThanOrEqual(datagram - ENCRYPTION_RESERVE)
    }
    const message = decode(effect.bytes, 65536)
    if ('kind' in message) throw new Error(message.reason)
    return message
  }
  return { members, rumors, rumorWriter, send }
}

function factsOf(sizes: readonly number[]): Facts {
  return sizes.reduce<Facts>(
    (facts, size, i) =>
      withFact(facts, { key: `k${i}`, version: i + 1, value: new Uint8Array(size) }),
    [],
  )
}

/** Sends messages until the rumor queue is empty, and returns all rumors sent. */
function allTold(it: Speaker): Rumor[] {
  const all: Rumor[] = []
  for (let sent = 0; it.rumors.pending; sent++) {
    expect(sent).toBeLessThan(200)
    all.push(...it.send().rumors)
  }
  return all
}

describe('every rumor is eventually sent', () => {
  test.each([[512], [1400]])('in datagrams of %d bytes, for any metadata sizes', (datagram) => {
    const sizes = fc.array(fc.oneof(fc.nat(300), fc.constantFrom(255, 256, 257)), { maxLength: 12 })
    fc.assert(
      fc.property(sizes, fc.boolean(), (list, introduced) => {
        const it = speaker(datagram)
        it.members.setFacts(SELF, factsOf(list), list.length)
        it.rumors.spread(SELF, NEWS.facts | (introduced ? NEWS.introduction : 0))
        it.rumors.spread(1, NEWS.state)
        const told = allTold(it)
        const reached = told.map((rumor) =>
          rumor.kind === 'fact' || rumor.kind === 'version' ? rumor.version : 0,
        )
        expect(Math.max(...reached)).toBe(list.length)
        if (introduced) expect(told.some(({ kind }) => kind === 'introduction')).toBe(true)
      }),
    )
  })

  test('with small metadata inline, and only the version from the first large entry on', () => {
    const it = speaker()
    it.members.setFacts(SELF, factsOf([10, 20, INLINE + 1, 30]), 4)
    it.rumors.spread(SELF, NEWS.facts, 1)
    expect(it.send().rumors).toMatchObject([
      { kind: 'fact', after: 1, version: 2 },
      { kind: 'version', version: 4 },
    ])
  })
})

describe('an outgoing message', () => {
  test('notifies a suspected recipient of the suspicion and its confirmations', () => {
    const it = speaker()
    it.members.set(2, 'suspect', 5, 0)
    expect(it.send({ row: 1 }).rumors).toEqual([])
    const accusers = [{ by: node(3).tag, phi: 9 }]
    const claim = {
      kind: 'claim',
      about: node(2).tag,
      state: 'suspect',
      incarnation: 5,
      accusers,
    }
    expect(it.send({ row: 2, bare: true }).rumors).toEqual([claim])
  })

  test('without the buddy system omits a suspicion of the recipient, but still reports it down', () => {
    const it = speaker(1400, undefined, false)
    it.members.set(2, 'suspect', 5, 0)
    expect(it.send({ row: 2, bare: true }).rumors).toEqual([])
    it.members.set(2, 'down', 5, 0)
    expect(it.send({ row: 2, bare: true }).rumors).toMatchObject([{ state: 'down' }])
  })

  test("forwards another node's down rumor unchanged", () => {
    const about = node(2).tag
    const passed: Claim = { kind: 'claim', about, state: 'down', incarnation: 7, accusers: [] }
    const it = speaker(1400, passed)
    it.rumors.spread(2, NEWS.state)
    expect(it.send().rumors).toEqual([passed])
  })

  test('introduces the sender and the cluster name on request', () => {
    const it = speaker()
    it.members.setFacts(SELF, factsOf([10]), 1)
    const { clusterName, rumors } = it.send({ introduce: true })
    expect(clusterName).toBe('test')
    expect(rumors).toMatchObject([
      { kind: 'introduction', identity: node(0), state: 'alive' },
      { kind: 'fact', version: 1 },
    ])
  })
})

test('the message header carries the sender, its incarnation, the cluster and the table digest', () => {
  const it = speaker()
  it.members.set(SELF, 'alive', 6, 0)
  expect(it.send({ whoAreYou: true })).toMatchObject({
    cluster: markOf('test'),
    sender: node(0).tag,
    incarnation: 6,
    digest: it.members.digest,
    whoAreYou: true,
  })
})

test('only rumors about departed members carry a tombstone age', () => {
  const it = speaker()
  it.members.set(2, 'left', 0, 1000)
  it.rumorWriter.at(8999)
  it.rumors.spread(2, NEWS.introduction)
  it.rumors.spread(3, NEWS.introduction)
  expect(it.send().rumors).toMatchObject([
    { identity: node(2), state: 'left', age: 7 },
    { identity: node(3), state: 'alive', age: 0 },
  ])
})
