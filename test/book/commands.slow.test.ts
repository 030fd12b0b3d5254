/** Runs `npm run mine -- start CHAPTER` in a copy of the course, as a reader would. */
import { afterAll, expect, test } from '@jest/globals'
import { existsSync, writeFileSync } from 'node:fs'
import { Checkout } from './checkout.js'

const checkout = await Checkout.create()
afterAll(() => checkout.remove())

test('start writes a skeleton that compiles and fails its checks, and never overwrites it', () => {
  expect(checkout.runMine('start', '18').status).toBe(0)
  expect(checkout.read('node.ts')).toContain('swim: new Swim(start)')
  expect(checkout.read('swim.ts')).not.toContain('ANCHOR')
  const checked = checkout.runMine('18', '--only')
  expect(checked.status).toBe(1)
  // The example module's messages satisfy the checks for false positives and for determinism.
  const results = checked.stdout.match(/(?<=^ {2})(ok|FAIL)/gm)
  expect(results).toEqual(['FAIL', 'ok', 'FAIL', 'FAIL', 'FAIL', 'ok'])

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
