/**
 * Tests how and when a node without a ring replies to bootstrap requests, so that it never belongs
 * to two rings.
 */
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

/**
 * Six nodes that know each other through gossip and have no ring. The test then drives n1 directly.
 */
class Asked {
  private readonly world = new World({ seed: 1 })
  private readonly hosts = this.world.boot(6)
  private readonly node = assertDefined(this.host('n1').node, 'a node')
  /** Disk writes that have not completed yet. */
  private tickets: Ticket[] = []

  constructor() {
    this.world.run(3000)
  }

  /** Returns the first record of a ring bootstrapped by these nodes. */
  first(...names: readonly string[]): EncodedRecord {
    const founders = names.map((name) => {
      const { hostId, address } = this.host(name)
      return { ...newcomer(name), hostId, address }
    })
    return createFirstRecord(founders, 0)
  }

  /**
   * Delivers a message to n1.
   * @param ring the record that the sender has
   * @returns the kinds of the messages that n1 sends in response
   */
  hear(from: string, body: RingMessageBody, ring?: EncodedRecord): string[] {
    const { hostId: sender, address } = this.host(from)
    const { digest = '', record } = ring ?? {}
    const head = { sender, clusterId: digest, epoch: record?.epoch ?? 0, digest, ballots: 0 }
    const bytes = assertDefined(encodeRingMessage({ head, body }), 'a message')
    return this.said(this.node.receive(address, bytes, 'stream', this.world.now))
  }

  /**
   * Completes all pending disk writes.
   * @returns the kinds of the messages that n1 then sends
   */
  sync(): string[] {
    const said: string[] = []
    for (let next = this.tickets.shift(); next !== undefined; next = this.tickets.shift())
      said.push(...this.said(this.node.stored(next, true, this.world.now)))
    return said
  }

  /** The digest of n1's ring record, or undefined if n1 has no ring. */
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

test('a bootstrap rejection is sent only after it is persisted, so a crash cannot reverse it', () => {
  const node = new Asked()
  const value = node.first('n2', 'n3').bytes
  expect(node.hear('n2', { kind: 'pledge', value })).toEqual([])
  expect(node.hear('n3', { kind: 'pledge', value })).toEqual([])
  expect(node.sync()).toEqual(['unpledged', 'unpledged'])
})

test('a node that is persisting the record of one ring does not vote to bootstrap another', () => {
  const node = new Asked()
  const joined = node.first('n2', 'n3')
  node.hear('n2', { kind: 'records', records: [joined.bytes] }, joined)
  for (const voter of ['n2', 'n3']) node.hear(voter, { kind: 'records', records: [] }, joined)
  expect(node.ring).toBeUndefined()
  node.hear('n4', { kind: 'pledge', value: node.first('n1', 'n4').bytes })
  expect(node.sync()).not.toContain('pledged')
  expect(node.ring).toBe(joined.digest)
})

test("a node that has voted to bootstrap a ring does not adopt another ring's record that it received earlier", () => {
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
