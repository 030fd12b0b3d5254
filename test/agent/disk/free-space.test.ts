/**
 * Tests measuring free disk space with the block sizes that Linux and different Node.js versions
 * report.
 */
import { expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { getFreeBytes } from '../../../src/agent/disk/free-space.js'

const MIB = 1024 * 1024
const noStatCommand = (): Promise<number> => Promise.reject(new Error('stat: not found'))

test.each([
  ['virtiofs with Node 24', { bavail: 100, bsize: MIB, frsize: 4096 }, noStatCommand, 409_600],
  ['virtiofs with Node 20', { bavail: 100, bsize: MIB }, () => Promise.resolve(4096), 409_600],
  ['a disk whose blocks are pages', { bavail: 100, bsize: 4096 }, noStatCommand, 409_600],
  ['a system without the stat command', { bavail: 100, bsize: MIB }, noStatCommand, 100 * MIB],
  [
    'a stat command with unexpected output',
    { bavail: 9, bsize: MIB },
    () => Promise.resolve(NaN),
    9 * MIB,
  ],
])('free space is computed correctly for %s', async (_, statfs, fragment, free) => {
  expect(
    await getFreeBytes('/data', {
      statfs: () => Promise.resolve(statfs),
      getFragmentSize: fragment,
    }),
  ).toBe(free)
})

test('free space on this machine agrees with df', async () => {
  const output = execFileSync('df', ['--output=avail', '--block-size=1', '.'], { encoding: 'utf8' })
  const free = Number(output.split('\n')[1])
  expect(Math.abs((await getFreeBytes('.')) - free)).toBeLessThan(free / 10)
})
