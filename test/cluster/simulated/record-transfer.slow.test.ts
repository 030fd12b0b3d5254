/** Tests how ring records travel between nodes: as deltas, whole, or in chunks. */
import { createHash } from 'node:crypto'
import { expect, test } from '@jest/globals'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import {
  decodeRingMessage,
  encodeRingMessage,
  isRingMessage,
} from '../../../src/cluster/changes/wire/message.ts'
import { setSha256Implementation } from '../../../src/cluster/record/digest.ts'
import { MAX_RECORD_BYTES, MAX_RING_MESSAGE_BYTES } from '../../../src/cluster/record/fields.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { getRingEpoch, startJoiningHost, submitChange, waitForRingRecord } from './ring-helpers.ts'

setSha256Implementation((bytes) => createHash('sha256').update(bytes).digest())

/** Records the kind and size of every ring message from now on. */
function recordMessages(world: World): { readonly kind: string; readonly size: number }[] {
  const sent: { kind: string; size: number }[] = []
  world.network.onSent = ({ bytes }) => {
    const message = isRingMessage(bytes) ? decodeRingMessage(bytes) : undefined
    if (message !== undefined) sent.push({ kind: message.body.kind, size: bytes.length })
  }
  return sent
}

test('a ring whose record exceeds a frame changes by deltas, and a new node fetches it in chunks', () => {
  const config = Array.from({ length: 70 }, (_, i) => {
    return { name: `app.${100 + i}`, value: 'x'.repeat(16_000) }
  })
  const world = createWorldWithRing({ nodes: 3, config })
  world.run(2000)
  const sent = recordMessages(world)
  submitChange(world, nth(world.hosts, 0), {
    kind: 'configure',
    name: 'autoReplace',
    value: 'true',
  })
  waitForRingRecord(world, world.hosts, (record) => record.config.length > config.length)
  expect(Math.max(...sent.map(({ size }) => size))).toBeLessThan(1000)

  const joiner = startJoiningHost(world, 'n3')
  waitForRingRecord(world, world.hosts, ({ members, moves }) => members.length - moves.length === 4)
  expect(sent.map(({ kind }) => kind)).toContain('chunk')

  // The record and the last vote, which holds a whole record too, are restored from disk.
  const { digest, bytes } = assertDefined(joiner.node?.record, 'a record')
  expect(bytes.length).toBeGreaterThan(MAX_RING_MESSAGE_BYTES)
  const voter = nth(world.hosts, 0)
  world.crash(voter)
  expect(world.start(voter).record?.digest).toBe(digest)
})

test('a node that is several large records behind receives no more at once than it can write', () => {
  const config = Array.from({ length: 110 }, (_, i) => {
    return { name: `app.${100 + i}`, value: 'x'.repeat(16_000) }
  })
  const world = createWorldWithRing({ nodes: 3, config })
  const proposer = nth(world.hosts, 0)
  const lagging = nth(world.hosts, 2)
  world.run(2000)
  world.crash(lagging)
  for (const value of ['true', 'false', 'true', 'false']) {
    const epoch = getRingEpoch(proposer) + 1
    submitChange(world, proposer, { kind: 'configure', name: 'autoReplace', value })
    waitForRingRecord(world, world.live, (record) => record.epoch === epoch)
  }
  const recordBytes = assertDefined(proposer.node?.record, 'a record').bytes.length
  const deltaCounts: number[] = []
  world.network.onSent = ({ bytes }) => {
    const body = isRingMessage(bytes) ? decodeRingMessage(bytes)?.body : undefined
    if (body?.kind === 'recordDeltas') deltaCounts.push(body.deltas.length)
  }
  world.start(lagging, world.seedsOf(lagging))
  waitForRingRecord(world, world.hosts, (record) => record.epoch === 5)
  expect(Math.max(...deltaCounts)).toBe(Math.floor(MAX_RECORD_BYTES / recordBytes))
})

test('a node fetches the whole record if a delta does not apply', () => {
  const world = createWorldWithRing({ nodes: 3 })
  world.run(2000)
  const sender = nth(world.hosts, 0)
  const receiver = nth(world.hosts, 2)
  const base = assertDefined(receiver.node?.record, 'a record').digest
  const head = {
    sender: sender.hostId,
    clusterId: base,
    epoch: 2,
    digest: 'ab'.repeat(32),
    voteCount: 0,
  }
  const deltas = [{ digest: head.digest, instructions: [] }]
  const bytes = encodeRingMessage({ head, body: { kind: 'recordDeltas', base, deltas } })
  const bodies: unknown[] = []
  world.network.onSent = (sent) => void bodies.push(decodeRingMessage(sent.bytes)?.body)
  world.inject(receiver.address, sender.address, assertDefined(bytes, 'a message'), 'stream')
  expect(bodies).toEqual([{ kind: 'fetchRecords', epoch: 1, digest: '' }])
  expect(getRingEpoch(receiver)).toBe(1)
})
