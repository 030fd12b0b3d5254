/** Tests the queue of socket.io messages to one instance. */
import { expect, jest, test } from '@jest/globals'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { encodeBinaryJson } from '../../../src/features/channels/agent/binary-json.ts'
import {
  decodeBatch,
  MAX_QUEUED_BYTES,
  InstanceOutbox,
  OutboxBudget,
} from '../../../src/features/channels/agent/outbox.ts'

/** A sixty-fourth of one instance's limit. */
const LARGE_MESSAGE = new Uint8Array(MAX_QUEUED_BYTES / 64)

function createOutbox(send: (bytes: Uint8Array) => Promise<Uint8Array>, budget: OutboxBudget) {
  const onOverflow = jest.fn()
  return {
    outbox: new InstanceOutbox({ budget, send, onError: jest.fn(), onOverflow }),
    onOverflow,
  }
}

const stall = (): Promise<never> => new Promise(() => undefined)

test.each([1, 100])(
  'a burst of %d times 1,000 messages is sent in order and in batches',
  async (times) => {
    const requests: unknown[][] = []
    const budget = new OutboxBudget()
    const { outbox } = createOutbox((bytes) => {
      requests.push(decodeBatch(bytes))
      return nextTurn(Uint8Array.of(1))
    }, budget)
    const numbers = Array.from({ length: times * 1000 }, (_, i) => i)
    for (const number of numbers) outbox.push(encodeBinaryJson([number]))
    await outbox.drain()
    expect(requests.flat(2).join()).toBe(numbers.join())
    expect(requests.length).toBeLessThan(10)
    expect(budget.usedBytes).toBe(0)
  },
)

test('messages for a stalled instance are bounded, and the excess is reported', () => {
  const send = jest.fn(stall)
  const budget = new OutboxBudget()
  const { outbox, onOverflow } = createOutbox(send, budget)
  const onDelivery = jest.fn()
  for (let i = 0; i < 65; i++) outbox.push(LARGE_MESSAGE, onDelivery)
  expect(onOverflow.mock.calls).toEqual([[MAX_QUEUED_BYTES]])
  outbox.flush()
  expect(send).toHaveBeenCalledTimes(2)
  outbox.clear()
  expect(onDelivery).toHaveBeenCalledTimes(63)
  expect(budget.usedBytes).toBe(0)
})

test('stalled instances share one memory limit, and leave room for a healthy one', async () => {
  const budget = new OutboxBudget()
  const stalled = Array.from({ length: 10 }, () => createOutbox(stall, budget).outbox)
  for (let i = 0; i < 64; i++) for (const outbox of stalled) outbox.push(LARGE_MESSAGE)
  expect(budget.usedBytes).toBeLessThanOrEqual(2 * MAX_QUEUED_BYTES)

  const send = jest.fn(() => Promise.resolve(Uint8Array.of(1)))
  const { outbox, onOverflow } = createOutbox(send, budget)
  for (let i = 0; i < 3; i++) outbox.push(LARGE_MESSAGE)
  await outbox.drain()
  expect(send).toHaveBeenCalledTimes(3)
  expect(onOverflow).not.toHaveBeenCalled()
})
