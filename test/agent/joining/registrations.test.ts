import { expect, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isLasting } from '../../../src/agent/joining/registrations.ts'

test('a ring in the temporary directory does not last, even if a link leads there, as on macOS', () => {
  const before = tmpdir()
  const base = realpathSync(mkdtempSync(join(before, 'murmur-registrations-')))
  mkdirSync(join(base, 'real'))
  symlinkSync('real', join(base, 'link'))
  process.env['TMPDIR'] = join(base, 'link')
  try {
    const isLastingIn = (name: string) => isLasting(join(base, name, 'data'), join(base, 'home'))
    expect(['link', 'real', 'project'].map(isLastingIn)).toEqual([false, false, true])
  } finally {
    process.env['TMPDIR'] = before
    rmSync(base, { recursive: true })
  }
})
