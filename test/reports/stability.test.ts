/** Tests for how long refuted suspicions make a member unstable. */
import { expect, test } from '@jest/globals'
import type { Millis } from '../../src/base/machine.ts'
import { MAX_EVIDENCE_ENTRIES } from '../../src/gossip/table/evidence.ts'
import type { Evidence } from '../../src/gossip/view.ts'
import { findInstability } from '../../src/reports/stability.ts'

const createEntry = (kind: Evidence['kind'], time: Millis): Evidence => ({
  kind,
  time,
  by: 'n1',
  phi: null,
  detail: '',
})

/** What the log keeps of evenly spaced suspicions, of which the last is refuted at `endAt`. */
function createSuspicions(count: number, intervalMs: Millis, endAt: Millis = 0): Evidence[] {
  return Array.from({ length: count }, (_, i) => endAt - (count - 1 - i) * intervalMs)
    .flatMap((time) => [createEntry('suspect', time), createEntry('refuted', time)])
    .slice(-MAX_EVIDENCE_ENTRIES)
}

test('the suspicions of one busy moment leave a member stable 15 s after the last', () => {
  for (let count = 3; count <= 15; count++)
    for (const spanMs of [1000, 6000, 14_000]) {
      const evidence = createSuspicions(count, spanMs / (count - 1))
      expect(findInstability(evidence, 14_999)).toEqual({ failures: 0, suspicions: count })
      expect(findInstability(evidence, 15_000)).toBeUndefined()
    }
})

test.each([200, 1000, 7000, 14_999, 15_000, 60_000])(
  'a member that is suspected every %i ms stays unstable from the third time on',
  (intervalMs) => {
    for (let count = 3; count <= 50; count++)
      for (const now of [0, intervalMs - 1])
        expect(findInstability(createSuspicions(count, intervalMs), now)).toBeDefined()
  },
)

test('three busy moments make a member unstable until the first is five minutes old', () => {
  const evidence = [0, 30_000, 60_000].flatMap((endAt) => createSuspicions(2, 1000, endAt))
  expect(findInstability(evidence, 200_000)).toEqual({ failures: 0, suspicions: 6 })
  expect(findInstability(evidence, 299_999)).toBeDefined()
  expect(findInstability(evidence, 300_000)).toBeUndefined()
})

test('a busy moment and two unannounced restarts make a member unstable', () => {
  const starts = [0, 1000, 2000].map((time) => createEntry('up', time))
  const evidence = [...starts, ...createSuspicions(4, 1000, 8000)]
  expect(findInstability(evidence, 200_000)).toEqual({ failures: 2, suspicions: 4 })
})

test.each([200, 1000, 7000])(
  'a member that was suspected every %i ms for over 15 s stays unstable during a lull',
  (intervalMs) => {
    const evidence = createSuspicions(Math.ceil(15_000 / intervalMs) + 1, intervalMs)
    expect(findInstability(evidence, 200_000)).toBeDefined()
    expect(findInstability(evidence, 300_000)).toBeUndefined()
  },
)

test('a later suspicion does not make an earlier busy moment count in full again', () => {
  const evidence = [...createSuspicions(4, 1000), ...createSuspicions(1, 0, 60_000)]
  expect(findInstability(evidence, 60_000)).toBeUndefined()
})
