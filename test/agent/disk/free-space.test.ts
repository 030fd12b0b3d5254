/** Compares the free disk space with what the system's own tool reports. */
import { expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { getFreeBytes } from '../../../src/agent/disk/free-space.ts'

test('free space on this machine agrees with df', async () => {
  const output = execFileSync('df', ['-P', '-k', '.'], { encoding: 'utf8' })
  const freeBytes = 1024 * Number(/(\d+) +\d+% /.exec(output)?.[1])
  expect(Math.abs((await getFreeBytes('.')) - freeBytes)).toBeLessThan(freeBytes / 10)
})
