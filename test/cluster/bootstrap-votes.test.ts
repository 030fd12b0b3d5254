/**
 * Tests how and when a node without a ring replies to bootstrap requests, so that it never belongs
 * to two rings.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import type { Effect, Ticket } from '../../src/base/machine.ts'
import {
  encodeRingMessage,
  decodeRingMessage,
  type RingMessageBody,
} from '../../src/cluster/changes/wire/message.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import { World } from '../../simulations/engine/world.ts'
import { createJoiningNode } from './fixture.ts'

/**
 * Six nodes that know each other through gossip and have no ring. The test then drives n1 directly.
 */
class ScriptedNode {
  private readonly world = new World({ seed: 1 })
  private readonly hosts = this.world.boot(6)
  private readonly node = assertDefined(this.host('n1').node, 'a node')
  /** Disk writes that have not completed yet. */
  private tickets: Ticket[] = []

  constructor() {
    this.world.run(3000)
  }

  /** Returns the first record of a ring bootstrapped by these nodes. */
  createFirstRecord(...names: readonly string[]): EncodedRecord {
    const founders = names.map((name) => {
      const { hostId, address } = this.host(name)
      return { ...createJoiningNode(name), hostId, address }
    })
    return createFirstRecord(founders, 0)
  }

  /**
   * Delivers a message to n1.
   * @param ring the record that the sender has
   * @returns the kinds of the messages that n1 sends in response
   */
  receive(from: string, body: RingMessageBody, ring?: EncodedRecord): string[] {
    const { hostId: sender, address } = this.host(from)
    const { digest = '', record } = ring ?? {}
    const head = { sender, clusterId: digest, epoch: record?.epoch ?? 0, digest, voteCount: 0 }
    const bytes = assertDefined(encodeRingMessage({ head, body }), 'a message')
    return this.collectSentKinds(this.node.receive(address, bytes, 'stream', this.world.now))
  }

  /**
   * Completes all pending disk writes.
   * @returns the kinds of the messages that n1 then sends
   */
  completeWrites(): string[] {
    const sentKinds: string[] = []
    for (let next = this.tickets.shift(); next !== undefined; next = this.tickets.shift())
      sentKinds.push(...this.collectSentKinds(this.node.stored(next, true, this.world.now)))
    return sentKinds
  }

  /** The digest of n1's ring record, or undefined if n1 has no ring. */
  get ringDigest(): string | undefined {
    return this.node.record?.digest
  }

  private host(name: string): VirtualHost {
    return assertDefined(
      this.hosts.find((host) => host.name === name),
      name,
    )
  }

  private collectSentKinds(effects: readonly Effect<unknown>[]): string[] {
    return effects.flatMap((effect) => {
      if (effect.kind === 'persist') this.tickets.push(effect.ticket)
      const body = effect.kind === 'stream' ? decodeRingMessage(effect.bytes)?.body : undefined
      return body?.kind ?? []
    })
  }
}

test('a bootstrap rejection is sent only after it is persisted, so a crash cannot reverse it', () => {
  const node = new ScriptedNode()
  const value = node.createFirstRecord('n2', 'n3').bytes
  expect(node.receive('n2', { kind: 'bootstrapRequest', value })).toEqual([])
  expect(node.receive('n3', { kind: 'bootstrapRequest', value })).toEqual([])
  expect(node.completeWrites()).toEqual(['bootstrapRejection', 'bootstrapRejection'])
})

test('a repeated request is answered only after the vote is persisted, and causes no other write', () => {
  const node = new ScriptedNode()
  const request = {
    kind: 'bootstrapRequest',
    value: node.createFirstRecord('n1', 'n2').bytes,
  } as const
  expect(node.receive('n2', request)).toEqual([])
  expect(node.receive('n2', request)).toEqual([])
  expect(node.completeWrites()).toEqual(['bootstrapVote', 'bootstrapVote'])
  expect(node.receive('n2', request)).toEqual(['bootstrapVote'])
})

test('a node that is persisting the record of one ring does not vote to bootstrap another', () => {
  const node = new ScriptedNode()
  const joined = node.createFirstRecord('n2', 'n3')
  node.receive('n2', { kind: 'records', records: [joined.bytes] }, joined)
  for (const voter of ['n2', 'n3']) node.receive(voter, { kind: 'records', records: [] }, joined)
  expect(node.ringDigest).toBeUndefined()
  node.receive('n4', { kind: 'bootstrapRequest', value: node.createFirstRecord('n1', 'n4').bytes })
  expect(node.completeWrites()).not.toContain('bootstrapVote')
  expect(node.ringDigest).toBe(joined.digest)
})

test("a node that has voted to bootstrap a ring does not adopt another ring's record that it received earlier", () => {
  const node = new ScriptedNode()
  const otherRecord = node.createFirstRecord('n2', 'n3')
  const votedRecord = node.createFirstRecord('n1', 'n4')
  node.receive('n2', { kind: 'records', records: [otherRecord.bytes] }, otherRecord)
  node.receive('n4', { kind: 'bootstrapRequest', value: votedRecord.bytes })
  expect(node.completeWrites()).toContain('bootstrapVote')
  for (const voter of ['n2', 'n3'])
    node.receive(voter, { kind: 'records', records: [] }, otherRecord)
  node.completeWrites()
  expect(node.ringDigest).toBeUndefined()
  node.receive('n4', { kind: 'records', records: [votedRecord.bytes] }, votedRecord)
  node.completeWrites()
  expect(node.ringDigest).toBe(votedRecord.digest)
})
