/** Tests the queue of socket.io messages to one instance. */
import { expect, jest, test } from '@jest/globals'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { encodeBinaryJson } from '../../../src/features/channels/agent/binary-json.js'
import {
  decodeBatch,
  MAX_QUEUED_BYTES,
  InstanceOutbox,
} from '../../../src/features/channels/agent/outbox.js'

const NUMBERS = Array.from({ length: 1000 }, (_, i) => [i])

/** Sends all numbers to a peer that gives this response, and returns the decoded requests. */
async function sendNumbers(response: Uint8Array): Promise<unknown[][]> {
  const requests: unknown[][] = []
  const send = (bytes: Uint8Array) => {
    requests.push(decodeBatch(bytes))
    return nextTurn(response)
  }
  const outbox = new InstanceOutbox({ send, onError: jest.fn() })
  for (const number of NUMBERS) outbox.push(encodeBinaryJson(number))
  await outbox.drain()
  return requests
}

test('a burst of messages is sent in order and in batches', async () => {
  const requests = await sendNumbers(Uint8Array.of(1))
  expect(requests.flat()).toEqual(NUMBERS)
  expect(requests.length).toBeLessThan(NUMBERS.length / 5)
})

test('an older instance, whose responses are empty, gets one message per request', async () => {
  expect(await sendNumbers(new Uint8Array())).toEqual(NUMBERS.map((number) => [number]))
})

test('messages for a stalled instance are bounded, and the excess is reported', () => {
  const send = jest.fn(() => new Promise<never>(() => undefined))
  const [onError, onDelivery] = [jest.fn(), jest.fn()]
  const outbox = new InstanceOutbox({ send, onError })
  const message = new Uint8Array(MAX_QUEUED_BYTES / 64)
  for (let i = 0; i < 65; i++) outbox.push(message, onDelivery)
  outbox.flush()
  expect(send).toHaveBeenCalledTimes(1)
  expect(onError.mock.calls).toMatchObject([[{ code: 'channel.busy' }]])
  outbox.clear()
  expect(onDelivery).toHaveBeenCalledTimes(64)
})
