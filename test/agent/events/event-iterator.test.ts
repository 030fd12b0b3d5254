import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { iterateEvents } from '../../../src/agent/events/event-iterator.ts'
import { Journal } from '../../../src/agent/events/journal.ts'

const CAPACITY = 4

function createJournal() {
  const journal = new Journal({ name: 'a', hostId: 'a' }, () => 1000, CAPACITY)
  const emit = (event: string) => journal.emit({ level: 'info', event, details: {} })
  return { journal, emit }
}

test('a reader of any speed gets each event once and in order, or a gap in its place', async () => {
  const anyBursts = fc.array(fc.integer({ min: 1, max: 2 * CAPACITY }), { maxLength: 8 })
  for (const bursts of await fc.sample(anyBursts, { seed: 1, numRuns: 100 })) {
    const { journal, emit } = createJournal()
    emit('earlier')
    const iterator = iterateEvents(journal, {})
    const read = []
    for (const size of bursts) {
      for (let i = 0; i < size; i++) emit('later')
      read.push((await iterator.next()).value)
    }
    emit('agent.stopped')
    for await (const entry of iterator) read.push(entry)

    let last = 1
    for (const entry of read) {
      const sequence = Number(entry?.id.split('-')[1])
      if (entry?.event === 'gap') expect(sequence).toBeGreaterThan(last)
      else expect(sequence).toBe(last + 1)
      last = sequence
    }
    expect(last).toBe(journal.lastSequence)
  }
})

test('an abort ends a waiting reader', async () => {
  const { journal, emit } = createJournal()
  const controller = new AbortController()
  const iterator = iterateEvents(journal, { types: ['member.*'], signal: controller.signal })
  const first = iterator.next()
  emit('ring.changed')
  emit('member.up')
  expect((await first).value).toMatchObject({ event: 'member.up' })
  const second = iterator.next()
  controller.abort()
  expect(await second).toMatchObject({ done: true })
})
