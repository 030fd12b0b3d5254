/** Runs the commands of `npm run mine` in a copy of the course, as a reader would. */
import { afterAll, beforeEach, expect, test } from '@jest/globals'
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LANGUAGES, standIn } from '../../book/course/languages.ts'
import { getChapter } from './chapters.ts'
import { Checkout } from './checkout.ts'
import { hasGo, hasRust } from './reader.ts'

const checkout = await Checkout.create()
beforeEach(() => checkout.reset())
afterAll(() => checkout.remove())

test('start writes a skeleton that compiles and fails its checks, and never overwrites it', () => {
  expect(checkout.runMine('start', '18').status).toBe(0)
  expect(checkout.read('node.ts')).toContain('swim: new Swim(start)')
  expect(checkout.read('swim.ts')).not.toContain('ANCHOR')
  const checked = checkout.runMine('18', '--only')
  expect(checked.status).toBe(1)
  // The example module's messages satisfy the checks for false positives and for determinism.
  const results = checked.stdout.match(/(?<=^ {2})(ok|FAIL)/gm)
  expect(results).toEqual(['FAIL', 'ok', 'FAIL', 'FAIL', 'FAIL', 'FAIL', 'ok'])

  writeFileSync(checkout.path('swim.ts'), '// edited')
  expect(checkout.runMine('start', '18').status).toBe(2)
  expect(checkout.read('swim.ts')).toBe('// edited')
})

test.each([
  { chapter: '20', file: 'members.ts', missing: '17' },
  { chapter: '22', file: 'balance.ts', missing: '21' },
  { chapter: '24', file: 'joining.ts', missing: '23' },
])('start $chapter writes nothing until chapter $missing exists', ({ chapter, file, missing }) => {
  const { status, stderr } = checkout.runMine('start', chapter)
  expect(status).toBe(2)
  expect(stderr).toContain(`take ${missing}`)
  expect(existsSync(checkout.path(file))).toBe(false)
})

test('--as solution prints the output that the book shows, and needs no mine/', () => {
  const { status, stdout } = checkout.runMine('14', '--as', 'solution')
  expect(status).toBe(0)
  expect(readFileSync('book/src/outputs/mine-14.txt', 'utf8')).toBe(
    `$ npm run mine -- 14 --as solution\n${stdout}`,
  )
})

test('an import with .js stops the checks, and names the right path', () => {
  checkout.runMine('start', '12')
  const source = checkout.read('heartbeat.ts')
  writeFileSync(checkout.path('heartbeat.ts'), `import '../src/base/machine.js'\n${source}`)
  for (const args of [['12'], ['compare', '12']]) {
    const { status, stdout, stderr } = checkout.runMine(...args)
    expect({ status, stderr }).toEqual({ status: 1, stderr: '' })
    expect(stdout).toMatch(/^mine\/heartbeat\.ts:1: .*'\.\.\/src\/base\/machine\.ts'.*\n$/)
  }
})

test('--svg saves a figure of each failed check', () => {
  expect(checkout.runMine('17', '--as', 'draft-5', '--svg').status).toBe(1)
  expect(checkout.read('17-check-5.svg')).toMatch(/^<svg width=/)
  expect(existsSync(checkout.path('17-check-1.svg'))).toBe(false)
})

for (const { name, place, source } of LANGUAGES) {
  const testIfInstalled = (name === 'go' ? hasGo() : hasRust()) ? test : test.skip

  testIfInstalled(`start, take and draw work with --in ${name}`, () => {
    const runMine = (args: string): string => {
      const { status, stdout, stderr } = checkout.runMine(...args.split(' '))
      return `${stderr}${stdout}status ${status}`
    }
    expect(runMine(`start 20 --in ${name}`)).toContain(`take 17 --in ${name}\nstatus 2`)
    expect(runMine(`take 17 --in ${name}`)).toContain(
      `mine/${name}/${place('facts')} is the book's`,
    )
    expect(runMine(`start 20 --in ${name}`)).toContain('npm run mine -- 20\nstatus 0')
    expect(runMine('20 --only')).toMatch(/FAIL {2}twenty nodes start[^]*status 1/)
    const partFile = checkout.path(join(name, place('members')))
    writeFileSync(partFile, 'no program')
    expect(runMine('20 --only')).toContain('fix the errors above.\nstatus 1')
    rmSync(checkout.path('members.ts'))
    expect(runMine(`take 20 --in ${name}`)).toContain(`${place('members')} is left as it was`)
    cpSync(join('book/course', name, 'solution', source('members')), partFile)
    expect(runMine('20 --only')).toMatch(/^20 .*\n( {2}ok .*\n){4}status 0/)
    writeFileSync(
      checkout.path('health.ts'),
      standIn(getChapter(19), { folder: 'mine', run: 'false' }),
    )
    expect(runMine('draw 19')).toMatch(/^`false` was given .* above\.\nstatus 1$/)
  })
}
