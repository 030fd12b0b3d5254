/**
 * Continues the course in a `mine/` folder of version 0.2.0. The archive is what that version's
 * `take 17`, `take 18 --in rust` and `take 35` wrote.
 */
import { afterAll, beforeEach, expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { Checkout, type Result } from './checkout.js'
import { hasRust } from './reader.js'

const checkout = await Checkout.create()
afterAll(() => checkout.remove())

function unpack(archive: string): void {
  execFileSync('tar', ['-xzf', `test/book/${archive}`, '-C', checkout.folder])
}

beforeEach(() => {
  checkout.reset()
  unpack('mine-b1117093.tgz')
})

/** Expects that a command has succeeded, and returns what it printed. */
function getOutput(result: Result): string {
  expect(result).toMatchObject({ status: 0, stderr: '' })
  return result.stdout
}

const runMine = (...args: string[]): string => getOutput(checkout.runMine(...args))
const remove = (...files: string[]): void => {
  for (const file of files) rmSync(checkout.path(`${file}.ts`))
}

/** Prints the exports and modules that the book's solution has, and `mine/` lacks. */
const LIST_MISSING = `
  import { chapters, mine, solution } from './book/course/subjects.ts'
  const [own, book] = [await mine(), await solution(Infinity)]
  const missing = (await chapters()).flatMap(({ file }) =>
    Object.keys(book.file(file)).filter((name) => !(name in own.file(file))))
  const [ownNode, bookNode] = [own.cluster(1, 1), book.cluster(1, 1)]
  for (const { part } of await chapters())
    if (part && bookNode.has(part.name) && !ownNode.has(part.name)) missing.push(part.name)
  console.log(JSON.stringify(missing))`

test('files that are taken again get the names that the rest of the folder uses', () => {
  const names = readdirSync(checkout.path())
  const node = checkout.read('node.ts')
  remove('swim', 'doubt', 'doors', 'promises', 'balance', 'rows', 'healer')
  runMine('take', '35')
  expect(readdirSync(checkout.path())).toEqual(names)
  expect(checkout.read('node.ts')).toBe(node)
  const missing = checkout.runNode('--import', 'tsx', '--input-type=module', '--eval', LIST_MISSING)
  expect(getOutput(missing)).toBe('[]\n')
  // This also type-checks the whole folder.
  expect(runMine('26', '--only')).toMatch(/^26 .*\n( {2}ok .*\n)+$/)
})

test('a folder in the legacy layout can take the chapters after 24', () => {
  remove('node', 'swim', ...'rows copying moving repair lease healer changes running'.split(' '))
  // The legacy `ballot.ts` and `joining.ts` of version 0.2.0. `Moving` extends their classes.
  unpack('mine-legacy-b1117093.tgz')
  runMine('take', '35')
  // This also type-checks the whole folder. Its `doctor.ts` returns the former names of the causes.
  expect(runMine('34', '--only')).toMatch(/\n34 .*\n( {2}ok .*\n)+$/)
})

test('restoring node.ts does not overwrite the other initial files', () => {
  writeFileSync(checkout.path('hello.ts'), '// edited')
  remove('node')
  runMine('start')
  expect(checkout.read('hello.ts')).toBe('// edited')
})

test('a second update of the Rust library keeps the backups of both', () => {
  const original = checkout.read('rust/src/lib.rs')
  remove('ballot', 'lease')
  runMine('start', '23', '--in', 'rust')
  writeFileSync(checkout.path('rust/src/lib.rs'), '// edited')
  rmSync(checkout.path('rust/src/former.rs'))
  runMine('start', '29', '--in', 'rust')
  expect(checkout.read('rust/src/lib.rs.old')).toBe(original)
  expect(checkout.read('rust/src/lib.rs.old.old')).toBe('// edited')
})

const testWithRust = hasRust() ? test : test.skip

testWithRust(
  'the core chapters can be added in Rust, and the earlier Rust module still builds',
  () => {
    const library = checkout.read('rust/src/lib.rs')
    remove('promises', 'doors', 'ring', 'balance', 'replica', 'ballot', 'plan', 'rows', 'lease')
    runMine('take', '35', '--in', 'rust')
    expect(checkout.read('rust/src/lib.rs.old')).toBe(library)
    expect(checkout.read('rust/src/bin/ballot.rs')).not.toContain('ANCHOR')
    // This builds all programs. The planner of chapter 23.1 calls that of chapter 22, and finds
    // `rebalance` under its former name.
    expect(runMine('23.1', '--only')).toMatch(/^23.1 .*\n( {2}ok .*\n)+$/)
    // The log on disk, in TypeScript, extends the log in Rust.
    expect(runMine('30', '--only')).toMatch(/^30 .*\n( {2}ok .*\n)+$/)
  },
)
