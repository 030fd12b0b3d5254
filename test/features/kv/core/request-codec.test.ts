/** Tests the encoding of replica requests and replies. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import type {
  ReplicaResponse,
  ReplicaCommand,
  ReplicaReply,
  ReplicaRowRequest,
} from '../../../../src/features/kv/core/requests/request.ts'
import {
  decodeReplicaReply,
  decodeReplicaRequest,
  encodeReplicaReply,
  encodeReplicaRequest,
} from '../../../../src/features/kv/core/requests/request-codec.ts'
import { hostId } from '../../../cluster/arbitrary.ts'
import { anyCharacter } from '../../../harness/any-character.ts'

const bytes = fc.uint8Array({ maxLength: 300 })
const epoch = fc.nat({ max: 2 ** 31 - 1 })

const anyHlcTime = fc.record({ millis: fc.nat({ max: 2 ** 47 }), counter: fc.nat(65_535) })
const fence = fc.record({
  lock: fc.string({ unit: anyCharacter, maxLength: 60 }),
  token: fc.maxSafeNat(),
})
const anyFenceToken = fc
  .tuple(fence, anyHlcTime, hostId)
  .map(([fence, at, hostId]) => ({ ...fence, stamp: { ...at, hostId } }))

const anyCommand: fc.Arbitrary<ReplicaCommand> = fc.oneof(
  fc
    .record({ key: bytes, bid: anyFenceToken })
    .map((value): ReplicaCommand => ({ kind: 'bid', ...value })),
  fc
    .record({ key: bytes, value: bytes })
    .map((entry): ReplicaCommand => ({ kind: 'write', entry, repairs: true })),
  bytes.map((key): ReplicaCommand => ({ kind: 'read', key })),
  fc
    .record({ key: bytes, value: bytes })
    .map((entry): ReplicaCommand => ({ kind: 'write', entry })),
)
const request: fc.Arbitrary<ReplicaRowRequest> = fc.record({
  epoch,
  by: hostId,
  to: hostId,
  ask: anyCommand,
})

const anyResponse: fc.Arbitrary<ReplicaResponse> = fc.oneof(
  fc.constant<ReplicaResponse>({ kind: 'written' }),
  fc.option(bytes).map((value): ReplicaResponse => ({ kind: 'row', value })),
  epoch.map((at): ReplicaResponse => ({ kind: 'stale', epoch: at })),
  epoch.map((upTo): ReplicaResponse => ({ kind: 'late', upTo })),
  fc.constant<ReplicaResponse>({ kind: 'gone' }),
  fc.string({ maxLength: 100 }).map((why): ReplicaResponse => ({ kind: 'refused', why })),
  fc.tuple(fence, fc.boolean(), fc.boolean()).map(([fence, own, free]): ReplicaResponse => {
    return { kind: 'guarded', guard: { ...fence, own, free } }
  }),
)
const reply: fc.Arbitrary<ReplicaReply> = fc.record({ answer: anyResponse, moment: anyHlcTime })

test('requests and replies round-trip', async () => {
  await fc.assert(
    fc.property(request, (value) =>
      expect(decodeReplicaRequest(encodeReplicaRequest(value))).toEqual(value),
    ),
  )
  await fc.assert(
    fc.property(reply, (value) =>
      expect(decodeReplicaReply(encodeReplicaReply(value))).toEqual(value),
    ),
  )
})

test('random bytes never throw, and truncated or padded requests decode to undefined', async () => {
  await fc.assert(
    fc.property(bytes, (garbage) => {
      decodeReplicaRequest(garbage)
      decodeReplicaReply(garbage)
    }),
  )
  await fc.assert(
    fc.property(request, fc.nat(20), (value, cut) => {
      const encoded = encodeReplicaRequest(value)
      expect(decodeReplicaRequest(encoded.slice(0, encoded.length - 1 - cut))).toBeUndefined()
      expect(decodeReplicaRequest(new Uint8Array([...encoded, 0]))).toBeUndefined()
    }),
  )
})
