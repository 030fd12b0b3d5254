/** A correct solution passes the checks that depend on chance, and repeating one excuses no mistake. */
import { describe, expect, test } from '@jest/globals'
import { repeatIfUnlucky, type Attempt } from '../../book/course/luck.ts'
import { ours, solution } from '../../book/course/subjects.ts'
import { judge } from '../../book/course/judge.ts'
import { getChapter } from './chapters.ts'

describe('a check that is repeated after bad luck', () => {
  const ATTEMPTS = {
    pass: { ok: true, saw: '' },
    unlucky: { ok: false, saw: '', mayBeLuck: true },
    wrong: { ok: false, saw: '' },
  } satisfies Record<string, Attempt>

  test.each<{ runs: (keyof typeof ATTEMPTS)[]; ok: boolean }>([
    { runs: ['pass'], ok: true },
    { runs: ['wrong'], ok: false },
    { runs: ['unlucky', 'pass', 'pass'], ok: true },
    { runs: ['unlucky', 'pass', 'wrong'], ok: false },
    { runs: ['unlucky', 'unlucky', 'pass', 'unlucky', 'pass'], ok: true },
    { runs: ['unlucky', 'pass', 'unlucky', 'unlucky', 'unlucky'], ok: false },
  ])('ends after the runs $runs, each with its own seed, and passes: $ok', ({ runs, ok }) => {
    const seeds = new Set<number>()
    const run = repeatIfUnlucky((_, seed) => ATTEMPTS[runs[seeds.add(seed).size - 1] ?? 'wrong'])
    expect(run(ours, 7).ok).toBe(ok)
    expect(seeds.size).toBe(runs.length)
  })
})

test.each([
  { number: 17, title: 'with one-way links', seed: 242, note: '1 of 3 runs failed' },
  { number: 18, title: 'with 10 % message loss', seed: 402, note: '1 of 3 runs failed' },
  { number: 19, title: 'n3 pauses repeatedly', seed: 131, note: '1 of 3 runs failed' },
  { number: 22, title: 'four nodes leave', seed: 118, note: 'in 1 of 10 rings' },
])(
  'the solution of chapter $number passes "$title" with the unlucky seed $seed',
  async ({ number, title, seed, note }) => {
    const checks = getChapter(number).checks.filter(({ promise }) => promise.startsWith(title))
    const judged = await judge(await solution(number), checks, seed)
    // Without the note, the seed is no longer unlucky, and the case tests nothing.
    expect(judged).toMatchObject([{ verdict: { ok: true, saw: expect.stringContaining(note) } }])
  },
)
