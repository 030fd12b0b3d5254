/**
 * Tests measuring free disk space with the block sizes that Linux and different Node.js versions
 * report.
 */
import { expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { freeRoom } from '../../../src/agent/disk/free-room.js'

const MIB = 1024 * 1024
const none = (): Promise<number> => Promise.reject(new Error('stat: not found'))

test.each([
  ['virtiofs with Node 24', { bavail: 100, bsize: MIB, frsize: 4096 }, none, 409_600],
  ['virtiofs with Node 20', { bavail: 100, bsize: MIB }, () => Promise.resolve(4096), 409_600],
  ['a disk whose blocks are pages', { bavail: 100, bsize: 4096 }, none, 409_600],
  ['a system without the stat command', { bavail: 100, bsize: MIB }, none, 100 * MIB],
  [
    'a stat command with unexpected output',
    { bavail: 9, bsize: MIB },
    () => Promise.resolve(NaN),
    9 * MIB,
  ],
])('free space is computed correctly for %s', async (_, found, fragment, free) => {
  expect(await freeRoom('/data', { look: () => Promise.resolve(found), fragment })).toBe(free)
})

test('free space on this machine agrees with df', async () => {
  const said = execFileSync('df', ['--output=avail', '--block-size=1', '.'], { encoding: 'utf8' })
  const free = Number(said.split('\n')[1])
  expect(Math.abs((await freeRoom('.')) - free)).toBeLessThan(free / 10)
})
