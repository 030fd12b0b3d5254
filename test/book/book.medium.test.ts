/**
 * Checks the book against its lint rules, and checks that each rule detects a fault planted in a
 * small sample book. These tests write no files; `npm run regenerate -- book` updates the recorded
 * outputs.
 */
import { describe, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { appendicesNow } from '../../book/workshop/appendices.ts'
import { answer, WrongCall } from '../../book/workshop/answer.ts'
import { readBook } from '../../book/workshop/book.ts'
import { claimsOf } from '../../book/workshop/claims.ts'
import { perform } from '../../book/workshop/commands.ts'
import { anchorProblem } from '../../book/workshop/includes.ts'
import { headings } from '../../book/workshop/links.ts'
import { experimentsOf } from '../../book/workshop/recordings.ts'
import { lessonRules, staticRules } from '../../book/workshop/rules.ts'
import { PART_ONE } from '../../book/workshop/shape.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { Placement } from '../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { Ring } from '../../src/ring/ring.ts'
import { tokenOf } from '../../src/ring/token.ts'
import { replicasOf } from '../../simulations/lessons/toys/walk.ts'
import { lessons } from '../../simulations/lessons/catalog.ts'
import { planted, createValidBook } from './planted.ts'
import { bundleTestProgram } from '../harness/bundled.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'

const rules = [...staticRules, ...lessonRules]
const book = readBook()
const validBook = await createValidBook()

describe('the real book passes each static rule', () => {
  test.each(staticRules)('$name', async ({ check }) => {
    expect(await check(book)).toEqual([])
  })
})

describe('book rules', () => {
  test.each(rules)('$name: reports nothing for a valid book', async ({ check }) => {
    expect(await check(validBook)).toEqual([])
  })

  test.each(planted)('$rule: detects $fault', async ({ rule, plant, expectedMessage }) => {
    const { check } = assertDefined(
      rules.find(({ name }) => name === rule),
      rule,
    )
    const problems = await check(plant(validBook))
    expect(problems.join('\n')).toMatch(expectedMessage)
  })

  test('every rule has a planted fault', () => {
    const names = new Set(planted.map(({ rule }) => rule))
    expect(rules.map(({ name }) => name).filter((name) => !names.has(name))).toEqual([])
  })
})

describe('the book', () => {
  const chapters = [...book.pages].filter(([page]) => PART_ONE.test(page))

  test('has eleven chapters in Part I, each with an output and an experiment', () => {
    expect(chapters.length).toBe(11)
    for (const [page, text] of chapters) {
      expect(text).toContain('{{#include outputs/')
      expect(experimentsOf(page, text).length).toBeGreaterThan(0)
    }
  })

  test('contains more than 20 checked claims and shows the output of every lesson', () => {
    const claims = chapters.flatMap(([, text]) => claimsOf(text))
    expect(claims.length).toBeGreaterThan(20)
    const outputs = [...book.parts].filter(([path]) => path.startsWith('outputs/'))
    const commands = outputs.map(([, text]) => text.split('\n')[0] ?? '')
    const hidden = lessons.filter(({ name }) => !commands.some((line) => line.includes(` ${name}`)))
    expect(hidden.map(({ name }) => name)).toEqual([])
  })

  test("renders a lesson's figure as a complete SVG document", async () => {
    const line = 'node scripts/lesson.mjs moved --keys 200 --svg x.svg'
    expect((await perform(line)).figure?.svg).toMatch(/^<svg [\s\S]*<\/svg>\n$/)
  })
})

describe('the lesson command', () => {
  const runLesson = (
    program: string,
    ...args: string[]
  ): { code: number | null; out: string; err: string } => {
    const result = spawnSync(process.execPath, [program, ...args], {
      encoding: 'utf8',
      timeout: TEST_TIMEOUT_MS,
    })
    return { code: result.status, out: result.stdout, err: result.stderr }
  }

  test('prints the same output as a subprocess and in process', () => {
    const lessonArgs = ['moved', '--keys', '500', '--json']
    expect(runLesson('scripts/lesson.mjs', ...lessonArgs)).toEqual({
      code: 0,
      out: answer(lessonArgs).text,
      err: '',
    })
  })

  test('reports invalid arguments in one sentence', async () => {
    const program = fileURLToPath(await bundleTestProgram('book/workshop/lesson.ts'))
    expect(runLesson(program, 'move').err).toBe(
      'lesson: there is no lesson move: did you mean moved?\n',
    )
    expect(() => answer(['moved', '--nodes', '1'])).toThrow(WrongCall)
    expect(() => answer(['moved', 'nodes'])).toThrow('"nodes" is no flag')
    expect(() => answer(['moved', '--node', '3'])).toThrow('did you mean nodes?')
  })

  test('lists all lessons and prints help for their flags', () => {
    const listing = answer([]).text.replace(/\s+/g, ' ')
    for (const { name, about } of lessons) expect(listing).toContain(` ${name} ${about}`)
    expect(answer(['moved', '--help']).text).toContain('--tokens')
  })
})

describe('validation of a source anchor', () => {
  const source = (body: string): string => `/** A file. */\n${body}\nconst tail = 1\n`
  const wrapped = '// ANCHOR: a\nfunction f() {\n  g()\n}\n// ANCHOR_END: a'
  const method = 'class A {\n  // ANCHOR: a\n  m() {\n    g()\n  }\n  // ANCHOR_END: a\n}'

  test.each([
    { anchor: 'around a function', body: wrapped, problem: undefined },
    { anchor: 'around a method', body: method, problem: undefined },
    { anchor: 'that is missing', body: 'const x = 1', problem: 'no anchor' },
    { anchor: 'that appears twice', body: `${wrapped}\n${wrapped}`, problem: 'twice' },
    { anchor: 'without an end', body: '// ANCHOR: a\nf()', problem: 'no end' },
    {
      anchor: 'that ends first',
      body: '// ANCHOR_END: a\nf()\n// ANCHOR: a',
      problem: 'ends before',
    },
    {
      anchor: 'around nothing',
      body: '// ANCHOR: a\n\n// ANCHOR_END: a',
      problem: 'holds nothing',
    },
    {
      anchor: 'around a comment',
      body: '// ANCHOR: a\n// Words.\n// ANCHOR_END: a',
      problem: 'cuts through',
    },
    {
      anchor: 'inside a function',
      body: 'function f() {\n// ANCHOR: a\n  g()\n// ANCHOR_END: a\n}',
      problem: 'cuts through',
    },
    {
      anchor: 'across two functions',
      body: 'function f() {\n// ANCHOR: a\n}\nfunction g() {\n// ANCHOR_END: a\n}',
      problem: 'cuts through',
    },
  ])('an anchor $anchor', ({ body, problem }) => {
    const actual = anchorProblem('src/a.ts', source(body), 'a')
    if (problem === undefined) expect(actual).toBeUndefined()
    else expect(actual).toContain(problem)
  })
})

test("the book's simplified ring walk selects the same replicas as Placement", () => {
  const random = Random.from(7)
  for (let i = 0; i < 50; i++) {
    const nodes = random.int(8) + 3
    const racks = random.int(4) + 1
    const members = Array.from({ length: nodes }, (_, node) => ({
      id: `n${node}`,
      dc: 'dc1',
      rack: `r${node % racks}`,
      tokens: Array.from({ length: 4 }, () => tokenOf(String(random.int(1e9)))),
    }))
    const ring = Ring.of(members)
    const locations = Array.from({ length: ring.size }, (_, index) => {
      const { id, rack } = ring.ownerAt(index)
      return { node: id, rack }
    })
    const placement = new Placement(ring, networkTopologyStrategy({ dc1: 3 }))
    for (let index = 0; index < ring.size; index++) {
      const simplified = replicasOf(locations, index, 3).map(({ node }) => node)
      expect(simplified).toEqual(placement.replicasAt(index).map(({ id }) => id))
    }
  }
})

test('heading fragments match those that mdBook generates', () => {
  const page =
    '# One `two` three\n## Who, why? *How*\n## Same\n## Same\n### Own {#mine}\n```\n# no\n```\n'
  expect(headings(page)).toEqual(['one-two-three', 'who-why-how', 'same', 'same-1', 'mine'])
})

test('the generated appendices list commands and settings', () => {
  const pages = [...appendicesNow().values()].join('\n')
  for (const name of ['murmur status', 'murmur local up', '--data-dir', 'suspicion']) {
    expect(pages).toContain(name)
  }
})

test('the configuration in book/ differs from the one in the root only by its paths', () => {
  const expected = readFileSync('book.toml', 'utf8')
    .replaceAll('"book/', '"')
    .replace(/(?<=[" ])(dist|scripts)\//g, '../$&')
  expect(readFileSync('book/book.toml', 'utf8').replace(/^#.*\n/, '')).toBe(expected)
})
