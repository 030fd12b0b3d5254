/** Checks what chapter 22 says about its allocators with three replicas. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { RING_SIZE } from '../../book/course/boundaries.ts'
import { compareAllocators, growRing } from '../../book/course/figures/allocation.ts'
import { judge } from '../../book/course/judge.ts'
import { getLoads, tokensForReplicas } from '../../book/course/replica-tokens.ts'
import { SEED } from '../../book/course/report.ts'
import * as balance from '../../book/course/solution/balance.ts'
import { shownAs, solution } from '../../book/course/subjects.ts'
import { getChapter } from './chapters.ts'

const page = readFileSync('book/src/22-token-allocation.md', 'utf8').replace(/\s+/g, ' ')
const chapter = getChapter(22)

test('from 4 to 12 nodes, random tokens beat tokensFor and lose to tokensForReplicas', () => {
  const { random, shares, replicas } = compareAllocators()
  expect(random).toHaveLength(9)
  for (const [i, median] of random.entries()) {
    expect(shares[i]).toBeGreaterThan(median)
    expect(replicas[i]).toBeLessThan(median)
  }
})

test('the first check prints the imbalances that the text quotes', async () => {
  const files = new Map([['balance', { ...balance, tokensFor: tokensForReplicas }]])
  const subjects = [solution(22), shownAs('naive', chapter), solution(22, files)]
  const printed: (string | undefined)[] = []
  for (const subject of subjects) {
    const [judged] = await judge(await subject, chapter.checks.slice(0, 1), SEED)
    printed.push(/[\d.]+(?= with three replicas)/.exec(judged?.verdict.saw ?? '')?.[0])
  }
  const [shares, random, replicas] = printed
  expect(page).toContain(`${shares}, where \`--as naive\` prints ${random}.`)
  expect(page).toContain(`"${replicas} with three replicas"`)
})

test('the table of five nodes has the tokens and loads of the solution', () => {
  const members = growRing(balance.tokensFor, 5)
  const loads = getLoads(members)
  const percentages = members.map(({ name }) => (100 * (loads.get(name) ?? 0)) / RING_SIZE)
  expect(page).toContain(`| tokens | ${members.map(({ tokens }) => tokens.length).join(' | ')} |`)
  expect(page).toContain(`| load | ${percentages.map((it) => `${it.toFixed(0)} %`).join(' | ')} |`)
})
