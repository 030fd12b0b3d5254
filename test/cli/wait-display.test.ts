import { expect, test } from '@jest/globals'
import { createWaitDisplay } from '../../src/cli/changes/wait-display.ts'
import { FakeContext } from './fake-context.ts'
import { IDLE_MOVES } from './idle-responses.ts'

/** Shows polls in a terminal. Each has an epoch, a stage, and the progress of each receiving node. */
function showPolls(polls: readonly (readonly [number, string, Record<string, number>])[]): string {
  const context = new FakeContext()
  context.err.terminal = true
  const display = createWaitDisplay(context)
  for (const [epoch, stage, fractions] of polls) {
    const copies = Object.entries(fractions).map(([node, fraction]) => {
      const unknown = { bytesLeft: null, secondsLeft: null, waitsFor: [] }
      return { node, fraction, ranges: 2, rangesDone: 0, bytes: 0, ...unknown }
    })
    const move = {
      id: 'a',
      hostIds: [],
      what: 'leave n1',
      stage,
      since: epoch,
      share: 1,
      waitsFor: null,
      copies,
    }
    const moves = { ...IDLE_MOVES, epoch, moves: [move] }
    display.show({ moves, cluster: { epoch, why: [stage] }, pending: 'PENDING' })
  }
  display.end()
  return context.err.text
}

const listPercentages = (text: string): string[] => text.match(/\d+%/g) ?? []

test('the progress bar covers all receivers, also those that have finished', () => {
  const text = showPolls([
    [3, 'prepare', { n2: 0.8, n3: 0.2 }],
    [3, 'prepare', { n3: 0.4 }],
    [4, 'read-new', {}],
  ])
  expect(listPercentages(text)).toEqual(['50%', '70%', '100%'])
  expect(text).not.toContain('PENDING')
})

test('the progress bar of a change that is rolled back stays incomplete', () => {
  const text = showPolls([
    [3, 'prepare', { n2: 0.5 }],
    [4, 'back', {}],
  ])
  expect(listPercentages(text)).toEqual(['50%'])
})

test('a wait without progress is explained once', () => {
  const text = showPolls(Array.from({ length: 50 }, () => [3, 'prepare', { n2: 0.5 }]))
  expect(text.match(/PENDING/g)).toHaveLength(1)
})
