/** Tests what chapter 35 says about its bugs, beyond course-checks.release.test.ts. */
import { describe, expect, test } from '@jest/globals'
import { SilentHealth } from '../../book/course/drafts/health.ts'
import { Mistake } from '../../book/course/given/cluster.ts'
import { validateScenario, type Step } from '../../book/course/given/scenario.ts'
import { BUG_NAMES, buildTarget, type BugName } from '../../book/course/hunt/bugs.ts'
import { hunt } from '../../book/course/hunt/hunt.ts'
import { runSeed, shrinkRun, type Test } from '../../book/course/hunt/search.ts'
import * as faults from '../../book/course/solution/faults.ts'
import { Rows } from '../../book/course/solution/rows.ts'
import { solution } from '../../book/course/subjects.ts'
import { keepSeeds } from '../harness/seed-shift.ts'
import { findFailedChecks, getChapter } from './chapters.ts'

const SEEDS = 30
const { checks } = getChapter(35)

async function countFailures(
  bug: BugName | undefined,
  drawScenario: Test['drawScenario'],
  seeds = Array.from({ length: SEEDS }, (_, i) => i + 1),
): Promise<number> {
  const target = await buildTarget(bug)
  const runs = seeds.map((seed) => runSeed({ ...faults, drawScenario }, target, seed))
  return runs.filter(({ violation }) => violation !== undefined).length
}

function withClients(draw: Test['drawScenario']): Test['drawScenario'] {
  return (names, random) => [...faults.drawClients(names, random), ...draw(names, random)]
}

test.each(BUG_NAMES)("the book's test finds %s with every third seed or more", async (bug) => {
  expect(await countFailures(bug, faults.drawScenario)).toBeGreaterThanOrEqual(SEEDS / 3)
})

describe("the chapter's predictions", () => {
  test('the crash of one node does not reveal amnesia', async () => {
    const draw = withClients((names, random) => [
      { at: random.between(0, 30_000), kind: 'crash', nodes: [random.pick(names)], span: 2500 },
    ])
    expect(await countFailures('amnesia', draw)).toBeLessThanOrEqual(1)
  })

  test('one node that leaves a healthy cluster does not reveal empty', async () => {
    const draw = withClients(() => [{ at: 10_000, kind: 'leave', node: 'n6' }])
    expect(await countFailures('empty', draw)).toBe(0)
  })

  test('three aimed crashes reveal haste without a slow disk', async () => {
    const draw: Test['drawScenario'] = (nodes, random) =>
      [1000, 3000, 5000].flatMap((at): Step[] => [
        { at, kind: 'write', node: 'n1', key: `k${at}` },
        { at: at + random.between(1.5, 3), kind: 'crash', nodes, span: 500 },
        { at: at + 1000, kind: 'read', node: 'n1', key: `k${at}` },
      ])
    expect(await countFailures('haste', draw)).toBeGreaterThanOrEqual(SEEDS / 4)
  })
})

describe('the eighth bug', () => {
  keepSeeds('the first test must run a seed that is known to fail')

  /** What was left of the scenario that first showed it. */
  const drawPartitions = (): Step[] => [
    { at: 39_010, kind: 'partition', nodes: ['n3', 'n5'], span: 10_897 },
    { at: 16_852, kind: 'partition', nodes: ['n3'], span: 20_849 },
    { at: 26_702, kind: 'partition', nodes: ['n6', 'n1', 'n4'], span: 23_089 },
    { at: 13_772, kind: 'partition', nodes: ['n2', 'n4'], span: 29_223 },
  ]

  test("shows under overlapping partitions, but not in the book's node", async () => {
    const seeds = Array.from({ length: 50 }, (_, i) => 300 + i)
    expect(await countFailures('silence', drawPartitions, seeds)).toBeGreaterThan(0)
    expect(await countFailures(undefined, drawPartitions, seeds)).toBe(0)
  })

  test('rarely shows if all nodes pause while none is marked down', async () => {
    const draw: Test['drawScenario'] = (nodes, random) => [
      { at: random.between(0, 30_000), kind: 'pause', nodes, span: 5000 },
    ]
    expect(await countFailures('silence', draw)).toBeLessThan(SEEDS / 3)
  })

  test("fails the last check if the reader's node has it", async () => {
    const subject = await solution(35, new Map([['health', { LocalHealth: SilentHealth }]]))
    expect(await findFailedChecks(subject, checks.slice(-1))).toHaveLength(1)
  })
})

describe("the reader's node", () => {
  class Forgetful extends Rows {
    override keep(...[, then]: Parameters<Rows['keep']>): void {
      then?.()
    }
  }

  class Silent extends Rows {
    override command(): void {
      // No request gets a response.
    }
  }

  test.each([Forgetful, Silent])('fails the last check if it is %p', async (Broken) => {
    const subject = await solution(35, new Map([['rows', { Rows: Broken }]]))
    expect(await findFailedChecks(subject, checks.slice(-1))).toHaveLength(1)
  })

  test('gets a picture of its failure', async () => {
    const subject = await solution(35, new Map([['rows', { Rows: Forgetful }]]))
    expect(await hunt(subject, { name: 'mine', seeds: 1 })).toEqual({
      failures: 1,
      svg: expect.stringMatching(/^<svg /),
    })
  })
})

test('a slow shrinker is cut short', async () => {
  const target = await buildTarget()
  const findViolation = (): string => 'every run fails'
  const shrink: Test['shrink'] = (steps, fails) => {
    while (fails([]));
    return [...steps]
  }
  const failure = runSeed(faults, target, 1, [])
  expect(shrinkRun({ ...faults, findViolation, shrink }, target, failure).attempts).toBe(400)
})

test.each<Step>([
  { at: -1, kind: 'read', node: 'n1', key: 'a' },
  { at: NaN, kind: 'read', node: 'n1', key: 'a' },
  { at: 0, kind: 'read', node: 'n7', key: 'a' },
  { at: 0, kind: 'write', node: 'n1', key: 'two words' },
  { at: 0, kind: 'leave', node: 'n1' },
  { at: 0, kind: 'crash', nodes: [], span: 1 },
  { at: 0, kind: 'crash', nodes: ['n1'], span: -1 },
  { at: 59_000, kind: 'pause', nodes: ['n1'], span: 2000 },
])('the step %j is rejected', (step) => {
  expect(() => validateScenario([step])).toThrow(Mistake)
})
