/**
 * Tests measuring free disk space with the block sizes that Linux and different Node.js versions
 * report.
 */
import { expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { getFreeBytes } from '../../../src/agent/disk/free-space.ts'

const MIB = 1024 * 1024
const noStatCommand = (): Promise<number> => Promise.reject(new Error('stat: not found'))

test.each([
  {
    scenario: 'virtiofs with Node 26.15',
    statfs: { bavail: 100, bsize: MIB, frsize: 4096 },
    getFragmentSize: noStatCommand,
    freeBytes: 409_600,
  },
  {
    scenario: 'virtiofs with Node 26.0',
    statfs: { bavail: 100, bsize: MIB },
    getFragmentSize: () => Promise.resolve(4096),
    freeBytes: 409_600,
  },
  {
    scenario: 'a disk whose blocks are pages',
    statfs: { bavail: 100, bsize: 4096 },
    getFragmentSize: noStatCommand,
    freeBytes: 409_600,
  },
  {
    scenario: 'a system without the stat command',
    statfs: { bavail: 100, bsize: MIB },
    getFragmentSize: noStatCommand,
    freeBytes: 100 * MIB,
  },
  {
    scenario: 'a stat command with unexpected output',
    statfs: { bavail: 9, bsize: MIB },
    getFragmentSize: () => Promise.resolve(NaN),
    freeBytes: 9 * MIB,
  },
])(
  'free space is computed correctly for $scenario',
  async ({ statfs, getFragmentSize, freeBytes }) => {
    expect(
      await getFreeBytes('/data', {
        statfs: () => Promise.resolve(statfs),
        getFragmentSize,
      }),
    ).toBe(freeBytes)
  },
)

test('free space on this machine agrees with df', async () => {
  const output = execFileSync('df', ['-P', '-k', '.'], { encoding: 'utf8' })
  const freeBytes = 1024 * Number(/(\d+) +\d+% /.exec(output)?.[1])
  expect(Math.abs((await getFreeBytes('.')) - freeBytes)).toBeLessThan(freeBytes / 10)
})
