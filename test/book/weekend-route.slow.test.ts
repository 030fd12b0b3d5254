/** Follows the introduction's weekend route in a copy of the course, with the book's solutions. */
import { afterAll, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { chapters } from '../../book/course/subjects.js'
import { assertDefined } from '../../src/base/assert.js'

const checkout = mkdtempSync(join(tmpdir(), 'murmur-reader-'))

afterAll(() => rmSync(checkout, { recursive: true }))

/** Returns the chapter numbers in the column "Build" of the route's table. */
function readRoute(): string[] {
  const rows = readFileSync('book/src/introduction.md', 'utf8').match(/^\| (Satur|Sun)day .*/gm)
  return (rows ?? []).flatMap((row) => row.split('|')[3]?.match(/(?<=\[)[\d.]+/g) ?? [])
}

function runMine(...args: string[]): { status: number | null; stdout: string; stderr: string } {
  const command = ['--import', 'tsx', 'book/course/mine.ts', ...args]
  const { status, stdout, stderr } = spawnSync(process.execPath, command, {
    cwd: checkout,
    encoding: 'utf8',
  })
  return { status, stdout, stderr }
}

test('the exercises of the weekend route start and pass without any other chapter', async () => {
  cpSync('book/course', join(checkout, 'book/course'), { recursive: true })
  for (const name of ['src', 'simulations', 'node_modules', 'tsconfig.json', 'package.json'])
    symlinkSync(resolve(name), join(checkout, name))
  const all = await chapters()
  const route = readRoute()

  for (const number of route) {
    expect(runMine('start', number)).toMatchObject({ status: 0, stderr: '' })
    const { file } = assertDefined(
      all.find((chapter) => String(chapter.number) === number),
      number,
    )
    const solution = readFileSync(`book/course/solution/${file}.ts`, 'utf8')
      .replaceAll("'../given/", "'../book/course/given/")
      .replaceAll("'../../../src/", "'../src/")
    writeFileSync(join(checkout, 'mine', `${file}.ts`), solution)
  }

  const { status, stdout } = runMine(assertDefined(route.at(-1), 'the last chapter'))
  expect(stdout.match(/^ {2}FAIL.*/gm)).toBeNull()
  expect(status).toBe(0)
  // `start` also writes node.ts and the example module.
  const sources = readdirSync(join(checkout, 'mine')).filter((name) => name.endsWith('.ts'))
  expect(sources).toHaveLength(route.length + 2)
})
