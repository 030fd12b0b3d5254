import { expect, test } from '@jest/globals'
import { EarlyMessages, type EarlyMessage } from '../../src/locks/early-messages.ts'
import { hostIdFor } from '../cluster/fixture.ts'

function createEarlyMessage(receivedAt: number, bytes: number): EarlyMessage {
  const head = { sender: hostIdFor('n1'), cluster: 1, configurationEpoch: 2, writeCount: 0 }
  return {
    message: { head, body: { kind: 'newerConfiguration' } },
    via: 'stream',
    bytes,
    receivedAt,
  }
}

test('early lock messages are returned once, in order, unless their senders have retried', () => {
  const early = new EarlyMessages()
  for (const time of [0, 300, 400]) early.add(createEarlyMessage(time, 50))
  expect(early.takeRecent(600).map(({ receivedAt }) => receivedAt)).toEqual([300, 400])
  expect(early.takeRecent(600)).toEqual([])
})

test('a flood of early lock messages displaces the oldest ones', () => {
  const early = new EarlyMessages()
  for (let time = 0; time < 100; time++) early.add(createEarlyMessage(time, 100_000))
  expect(early.takeRecent(100).map(({ receivedAt }) => receivedAt)).toEqual([98, 99])
})
