/** Runs the advice for a data directory on a second file system, which /dev/shm provides on Linux. */
import { expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmdirSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { adviseFreshStart } from '../../../src/agent/configuration/rejoin-advice.ts'

const testOnLinux = process.platform === 'linux' ? test : test.skip

testOnLinux('a data directory on another file system is emptied, also through a symlink', () => {
  const base = mkdtempSync(join(tmpdir(), 'murmur-back-'))
  const disk = mkdtempSync('/dev/shm/murmur-back-')
  try {
    mkdirSync(join(disk, 'rows'))
    mkdirSync(join(disk, 'lost+found'), { mode: 0 })
    const dataDir = join(base, 'data')
    symlinkSync(disk, dataDir)
    const [step] = adviseFreshStart({ dataDir, seeds: [], join: '', keyring: '', new: false })
    const [command = '', ...args] = step?.do === 'run' ? step.argv : []
    execFileSync(command, args)
    expect(existsSync(join(dataDir, 'rows'))).toBe(false)
    rmdirSync(join(disk, 'lost+found'))
  } finally {
    for (const folder of [base, disk]) rmSync(folder, { recursive: true })
  }
})
