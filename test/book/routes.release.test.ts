/** Follows the introduction's main path and weekend route in a copy of the course, with the book's solutions. */
import { afterAll, beforeEach, expect, test } from '@jest/globals'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { reportOf } from '../../book/course/report.ts'
import { solutionOf } from '../../book/course/subjects.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { allChapters, getChapter } from './chapters.ts'
import { Checkout } from './checkout.ts'

const readPage = (name: string): string => readFileSync(`book/src/${name}`, 'utf8')
const findAll = (text: string, pattern: RegExp): string[] => [...(text.match(pattern) ?? [])]

const section = /^## The main path$[^]*?^## /m.exec(readPage('introduction.md'))?.[0] ?? ''
/** The rows of the path's table. `take` is the chapter that a row's command names. A link to a section is no page. */
const stages = findAll(section, /^\|.*\]\(.*/gm).map((row) => ({
  pages: findAll(row, /(?<=\]\()[^)#]+(?=\))/g),
  take: /`npm run mine -- take ([\d.]+)`/.exec(row)?.[1],
}))
const pages = stages.flatMap((stage) => stage.pages)

const checkout = await Checkout.create()
beforeEach(() => checkout.reset())
afterAll(() => checkout.remove())

test('the contents mark the chapters of the main path, and each leads to the next', () => {
  const summary = readPage('SUMMARY.md')
  expect(findAll(summary, /(?<= ★\]\()[^)]+/g)).toEqual(pages)
  const all = findAll(summary, /(?<=\]\()\d[^)]+/g)
  expect(section).toContain(`all ${all.length} chapters. The main path has ${pages.length} of them`)
  const deadEnds = pages.filter((page, i) => {
    const next = pages[i + 1]
    if (next === undefined || all[all.indexOf(page) + 1] === next) return false
    return readPage(page).split('\n## Next\n')[1]?.includes(`(${next})`) !== true
  })
  expect(deadEnds).toEqual([])
})

test('each exercise of the main path starts and passes with only the files before it', async () => {
  const hasFile = (file: string): boolean => existsSync(checkout.path(`${file}.ts`))
  const solved: number[] = []
  for (const { pages, take } of stages) {
    if (take !== undefined) expect(checkout.runMine('take', take).status).toBe(0)
    const numbers = pages.map((page) => parseFloat(page))
    for (const chapter of allChapters.filter(({ number }) => numbers.includes(number))) {
      checkout.solve(chapter)
      const imported = findAll(checkout.read(`${chapter.file}.ts`), /(?<=from '\.\/)\w+/g)
      const checks = readFileSync(`book/course/chapters/${chapter.number}.ts`, 'utf8')
      const requested = findAll(checks, /(?<=\bfile\(')\w+/g)
      expect([...imported, ...requested].filter((file) => !hasFile(file))).toEqual([])
      // course-checks.release.test.ts checks the node that has all earlier modules.
      const skipped = allChapters.filter(
        ({ number, file }) => number < chapter.number && !hasFile(file),
      )
      if (skipped.some(({ part }) => part !== undefined)) {
        // The checks run in this process, because the command would type-check the folder each time.
        const node = await solutionOf(allChapters.filter(({ file }) => hasFile(file)))
        expect(await reportOf(chapter, [chapter], node)).toMatchObject({ failures: 0 })
      }
      solved.push(chapter.number)
    }
  }
  expect(solved).toEqual([11, 12, 13, 17, 18, 19, 21, 22, 23.1, 24, 25, 29, 34, 35])
  expect(checkout.runMine('35', '--only')).toMatchObject({ status: 0, stderr: '' })
})

/** Returns the chapter numbers in the column "Build" of the weekend route's table. */
function readWeekendRoute(): string[] {
  const rows = readPage('introduction.md').match(/^\| (Satur|Sun)day .*/gm)
  return (rows ?? []).flatMap((row) => row.split('|')[3]?.match(/(?<=\[)[\d.]+/g) ?? [])
}

test('the exercises of the weekend route start and pass without any other chapter', () => {
  const route = readWeekendRoute()
  for (const number of route) checkout.solve(getChapter(Number(number)))

  const { status, stdout } = checkout.runMine(assertDefined(route.at(-1), 'the last chapter'))
  expect(stdout.match(/^ {2}FAIL.*/gm)).toBeNull()
  expect(status).toBe(0)
  // `start` also writes node.ts and the example module.
  const sources = readdirSync(checkout.path()).filter((name) => name.endsWith('.ts'))
  expect(sources).toHaveLength(route.length + 2)
})
