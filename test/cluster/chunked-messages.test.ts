/** Tests the transfer of ring messages that exceed one frame. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { ChunkedMessages } from '../../src/cluster/changes/paxos/chunked-messages.ts'
import {
  CHUNK_BYTES,
  type ReceivedMessage,
  type RingMessageOf,
} from '../../src/cluster/changes/wire/message.ts'
import { RingOutbox } from '../../src/cluster/changes/state/ring-outbox.ts'
import { hostIdFor } from './fixture.ts'

const STALL_TIMEOUT_MS = 1000
const value = new Uint8Array(2 * CHUNK_BYTES + 10).map((_, i) => i % 251)

/** Two senders of the same body, `n1` and `n2`, and a receiver. One outbox connects them. */
function createTransfer() {
  const outbox = new RingOutbox()
  const create = (): ChunkedMessages => new ChunkedMessages(outbox, STALL_TIMEOUT_MS)
  const receiver = create()
  const senders = new Map([hostIdFor('n1'), hostIdFor('n2')].map((id) => [id, create()]))
  const takeSent = () => outbox.drain().flatMap((task) => (task.kind === 'send' ? [task] : []))
  return {
    takeSent,
    offer(name: string, now: number): void {
      const sender = hostIdFor(name)
      const offer = senders.get(sender)?.offer({ kind: 'bootstrapRequest', value }, now)
      if (offer?.kind !== 'chunkedMessage') throw new Error('the body was not offered')
      const head = { sender, clusterId: '', epoch: 0, digest: '', voteCount: 0 }
      receiver.handleOffer(offer, head, '', now)
    },
    /** Lets the sender respond to the receiver's only pending request. */
    serveChunk(): RingMessageOf<'chunk'> {
      const [request, ...others] = takeSent()
      if (request?.body.kind !== 'fetchChunk' || others.length > 0)
        throw new Error('no single request')
      senders.get(request.to)?.handleFetch(request.body, hostIdFor('n3'), '', 0)
      const { body } = assertDefined(takeSent()[0], 'a response')
      if (body.kind !== 'chunk') throw new Error('the response is not a chunk')
      return body
    },
    deliver: (chunk: RingMessageOf<'chunk'>, name: string, now: number): ReceivedMessage[] =>
      receiver.handleChunk(chunk, hostIdFor(name), '', now),
  }
}

test('a stalled chunked transfer resumes with another sender, and is delivered for both', () => {
  const transfer = createTransfer()
  transfer.offer('n1', 0)
  const first = transfer.serveChunk()
  transfer.deliver(first, 'n1', 10)
  // The second chunk is lost.
  transfer.serveChunk()
  // Neither a duplicate chunk nor an early second offer causes a request.
  transfer.deliver(first, 'n1', 20)
  transfer.offer('n2', 20)
  expect(transfer.takeSent()).toEqual([])

  const later = 10 + STALL_TIMEOUT_MS
  transfer.offer('n2', later)
  const second = transfer.serveChunk()
  expect(second.offset).toBe(CHUNK_BYTES)
  transfer.deliver(second, 'n2', later)
  const messages = transfer.deliver(transfer.serveChunk(), 'n2', later).map((each) => each.message)
  expect(messages.map(({ head }) => head.sender)).toEqual([hostIdFor('n1'), hostIdFor('n2')])
  for (const { body } of messages)
    expect(body.kind === 'bootstrapRequest' && Buffer.compare(body.value, value)).toBe(0)
})

test('a chunked message with a corrupt chunk is dropped, and the next offer starts over', () => {
  const transfer = createTransfer()
  transfer.offer('n1', 0)
  transfer.deliver(transfer.serveChunk(), 'n1', 0)
  transfer.deliver({ ...transfer.serveChunk(), bytes: new Uint8Array(CHUNK_BYTES) }, 'n1', 0)
  expect(transfer.deliver(transfer.serveChunk(), 'n1', 0)).toEqual([])
  transfer.offer('n1', 0)
  expect(transfer.serveChunk().offset).toBe(0)
})

test('an empty chunk, or one beyond the offered size, is ignored', () => {
  const transfer = createTransfer()
  transfer.offer('n1', 0)
  const chunk = transfer.serveChunk()
  for (const size of [0, 3 * CHUNK_BYTES])
    expect(transfer.deliver({ ...chunk, bytes: new Uint8Array(size) }, 'n1', 0)).toEqual([])
  expect(transfer.takeSent()).toEqual([])
})
