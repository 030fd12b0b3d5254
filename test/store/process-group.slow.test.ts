import { expect, test } from '@jest/globals'
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ProcessGroup } from '../../src/features/kv/cli/store-contract/process-group.ts'
import { TEST_TIMEOUT_MS, until } from '../harness/until.ts'

const testOnLinux = process.platform === 'linux' ? test : test.skip

/** One thread prints, while the main thread is in system calls that no signal interrupts. */
const PROGRAM = `
  const fs = require('node:fs')
  const { Worker } = require('node:worker_threads')
  new Worker('setInterval(() => require("node:fs").writeSync(1, "."), 1)', { eval: true })
  const bytes = Buffer.alloc(2 ** 23)
  setInterval(() => fs.writeFileSync('data', bytes, { flush: true }), 1)
`

testOnLinux('no thread of a paused process group continues to work (needs Linux)', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'murmur-group-'))
  const log = join(cwd, 'log')
  writeFileSync(join(cwd, 'program.cjs'), PROGRAM)
  // The shell remains the first process, and stops before its child does.
  const args = ['-c', '"$0" program.cjs; exit', process.execPath]
  const group = new ProcessGroup('/bin/sh', args, { cwd, env: process.env, log })
  try {
    let printedBytes = 0
    const hasPrinted = (): boolean => statSync(log).size > printedBytes
    for (let round = 0; round < 10; round++) {
      await until(hasPrinted)
      await group.pause(TEST_TIMEOUT_MS)
      printedBytes = statSync(log).size
      await sleep(30)
      expect(statSync(log).size).toBe(printedBytes)
      group.signal('SIGCONT')
    }
  } finally {
    await group.kill()
    rmSync(cwd, { recursive: true, maxRetries: 5 })
  }
})
