/** Tests which of a member's past silences count towards its mean silence. */
import { expect, test } from '@jest/globals'
import { MemberLifetime } from '../../src/base/member-lifetime.ts'
import { SilenceHistory } from '../../src/gossip/detector/silence-history.ts'
import type { ProtocolSettings } from '../../src/gossip/protocol-settings.ts'
import { createProtocolSettings } from './fixture.ts'

const MEMBER = 3
const PRESENT = 12
/** The default window: 64 heartbeat periods of 3 s. */
const WINDOW_MS = 192_000

/** Creates a history in which a silence of each given length ends at time 0. */
function createHistory(durations: readonly number[], overrides: Partial<ProtocolSettings> = {}) {
  const untilRestart = new MemberLifetime<number>()
  const history = new SilenceHistory(createProtocolSettings(overrides), untilRestart)
  for (const duration of durations) {
    history.beginSilence(MEMBER, PRESENT, -duration)
    history.endSilence(MEMBER, 0)
  }
  return { history, untilRestart }
}

test('the mean silence is taken over all heartbeat periods of the window', () => {
  expect(createHistory([2400, 4000]).history.meanSilence(MEMBER, 0)).toBe(6400 / 64)
})

test("one member's silences do not count for other members", () => {
  expect(createHistory([5000]).history.meanSilence(MEMBER + 1, 0)).toBe(0)
})

test('a silence is forgotten when it leaves the window', () => {
  const { history } = createHistory([5000])
  expect(history.meanSilence(MEMBER, WINDOW_MS - 1)).toBeGreaterThan(0)
  expect(history.meanSilence(MEMBER, WINDOW_MS)).toBe(0)
})

test('silences are forgotten when the member restarts', () => {
  const { history, untilRestart } = createHistory([5000])
  untilRestart.end(MEMBER)
  expect(history.meanSilence(MEMBER, 0)).toBe(0)
})

test('a silence longer than slowMemberTimeout is not learned', () => {
  const learn = (duration: number) => createHistory([duration]).history.meanSilence(MEMBER, 0)
  expect([learn(20_000), learn(20_001)]).toEqual([20_000 / 64, 0])
})

test("a pause of the local process does not count as the member's silence", () => {
  const { history } = createHistory([])
  history.beginSilence(MEMBER, PRESENT, -9000)
  history.compensateForPause(8000)
  history.endSilence(MEMBER, 0)
  expect(history.meanSilence(MEMBER, 0)).toBe(createHistory([1000]).history.meanSilence(MEMBER, 0))
})

test.each([
  { present: 2, silent: 1, isLearned: true },
  { present: 3, silent: 2, isLearned: false },
  { present: 12, silent: 3, isLearned: true },
  { present: 12, silent: 4, isLearned: false },
])(
  'overlapping silences of $silent among $present members are learned: $isLearned',
  ({ present, silent, isLearned }) => {
    const { history } = createHistory([])
    const members = Array.from({ length: silent }, (_, i) => i + 1)
    for (const index of members) history.beginSilence(index, present, 100 * index)
    for (const index of members) history.endSilence(index, 5000 + 100 * index)
    for (const index of members) expect(history.meanSilence(index, 6000) > 0).toBe(isLearned)
  },
)

test('members that have long been down share no later silence', () => {
  const { history } = createHistory([])
  for (const index of [4, 5, 6, 7]) history.beginSilence(index, PRESENT, 0)
  history.beginSilence(MEMBER, PRESENT, 30_000)
  history.endSilence(MEMBER, 32_000)
  expect(history.meanSilence(MEMBER, 32_000)).toBeGreaterThan(0)
})
