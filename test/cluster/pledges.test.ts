/** A node without a ring that is asked to found one: what it answers, and when, so that it never belongs to two. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import type { Effect, Ticket } from '../../src/base/machine.js'
import {
  encodeRingMessage,
  decodeRingMessage,
  type RingMessageBody,
} from '../../src/cluster/changes/message.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.js'
import type { VirtualHost } from '../../simulations/host.js'
import { World } from '../../simulations/world.js'
import { newcomer } from './fixture.js'

/** Six nodes that know each other and belong to no ring; the first is played by hand from then on. */
class Asked {
  private readonly world = new World({ seed: 1 })
  private readonly hosts = this.world.boot(6)
  private readonly node = assertDefined(this.host('n1').node, 'a node')
  /** What the disk has not taken yet; bounded by the test. */
  private tickets: Ticket[] = []

  constructor() {
    this.world.run(3000)
  }

  /** The first record of a ring that these found. */
  first(...names: readonly string[]): EncodedRecord {
    const founders = names.map((name) => {
      const { hostId, address } = this.host(name)
      return { ...newcomer(name), hostId, address }
    })
    return createFirstRecord(founders, 0)
  }

  /** @param ring whose record the sender holds. @returns the kinds of all that is said then */
  hear(from: string, body: RingMessageBody, ring?: EncodedRecord): string[] {
    const { hostId: sender, address } = this.host(from)
    const { digest = '', record } = ring ?? {}
    const head = { sender, clusterId: digest, epoch: record?.epoch ?? 0, digest, ballots: 0 }
    const bytes = assertDefined(encodeRingMessage({ head, body }), 'a message')
    return this.said(this.node.receive(address, bytes, 'stream', this.world.now))
  }

  /** The disk takes all that was written. @returns the kinds of all that is said then */
  sync(): string[] {
    const said: string[] = []
    for (let next = this.tickets.shift(); next !== undefined; next = this.tickets.shift())
      said.push(...this.said(this.node.stored(next, true, this.world.now)))
    return said
  }

  /** The first record of its ring; undefined: it belongs to none. */
  get ring(): string | undefined {
    return this.node.record?.digest
  }

  private host(name: string): VirtualHost {
    return assertDefined(
      this.hosts.find((host) => host.name === name),
      name,
    )
  }

  private said(effects: readonly Effect<unknown>[]): string[] {
    return effects.flatMap((effect) => {
      if (effect.kind === 'persist') this.tickets.push(effect.ticket)
      const body = effect.kind === 'stream' ? decodeRingMessage(effect.bytes)?.body : undefined
      return body?.kind ?? []
    })
  }
}

test('a refusal is said to all once it is on the disk: after a crash before that the node could still pledge', () => {
  const node = new Asked()
  const value = node.first('n2', 'n3').bytes
  expect(node.hear('n2', { kind: 'pledge', value })).toEqual([])
  expect(node.hear('n3', { kind: 'pledge', value })).toEqual([])
  expect(node.sync()).toEqual(['unpledged', 'unpledged'])
})

test('a node that is storing the record of a ring does not pledge to found another', () => {
  const node = new Asked()
  const joined = node.first('n2', 'n3')
  node.hear('n2', { kind: 'records', records: [joined.bytes] }, joined)
  for (const voter of ['n2', 'n3']) node.hear(voter, { kind: 'records', records: [] }, joined)
  expect(node.ring).toBeUndefined()
  node.hear('n4', { kind: 'pledge', value: node.first('n1', 'n4').bytes })
  expect(node.sync()).not.toContain('pledged')
  expect(node.ring).toBe(joined.digest)
})

test('a node that has pledged to found a ring takes no record of another that it was shown before', () => {
  const node = new Asked()
  const shown = node.first('n2', 'n3')
  const pledged = node.first('n1', 'n4')
  node.hear('n2', { kind: 'records', records: [shown.bytes] }, shown)
  node.hear('n4', { kind: 'pledge', value: pledged.bytes })
  expect(node.sync()).toContain('pledged')
  for (const voter of ['n2', 'n3']) node.hear(voter, { kind: 'records', records: [] }, shown)
  node.sync()
  expect(node.ring).toBeUndefined()
  node.hear('n4', { kind: 'records', records: [pledged.bytes] }, pledged)
  node.sync()
  expect(node.ring).toBe(pledged.digest)
})
