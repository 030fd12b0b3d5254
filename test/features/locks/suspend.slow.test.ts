/**
 * Tests a lock holder in a real process whose clocks move as they do on Linux. A suspend advances
 * the uptime and the wall clock, but neither the monotonic clock nor any timer.
 */
import { beforeAll, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { ensureBuilt } from '../../harness/built.ts'
import { TEST_TIMEOUT_MS } from '../../harness/until.ts'

const PROGRAM = `
  import { once } from 'node:events'
  import { mkdtempSync, rmSync } from 'node:fs'
  import { syncBuiltinESMExports } from 'node:module'
  import os from 'node:os'
  const ahead = { wall: 0, uptime: 0 }
  const { now } = Date, { uptime } = os
  Date.now = () => now() + ahead.wall
  os.uptime = () => uptime() + ahead.uptime / 1000
  syncBuiltinESMExports()

  const { runAgent } = await import('murmuration-cluster')
  const dataDir = mkdtempSync(os.tmpdir() + '/murmur-suspend-')
  const settings = { bind: '127.0.0.1:0', api: 'off', dataDir, expect: 1, lockTtl: 60000 }
  const agent = await runAgent(settings)
  const lock = await agent.lock('job')
  ahead.wall += 3_600_000
  await (await agent.lock('another job')).release()
  const afterWallStep = { isLost: lock.signal.aborted, hasTimeLeft: lock.remainingMs() > 0 }
  ahead.wall += 3_600_000
  ahead.uptime += 3_600_000
  const hasTimeLeft = lock.remainingMs() > 0
  await once(lock.signal, 'abort')
  const isGrantedAgain = (await agent.lock('job')).token > lock.token
  const afterSuspend = { hasTimeLeft, code: lock.signal.reason.code, isGrantedAgain }
  console.log(JSON.stringify({ afterWallStep, afterSuspend }))
  await agent.stop('now')
  rmSync(dataDir, { recursive: true })`

const testOnLinux = process.platform === 'linux' ? test : test.skip

beforeAll(ensureBuilt)

testOnLinux('a suspend ends a lease at once, and a step of the wall clock does not', () => {
  const options = { input: PROGRAM, encoding: 'utf8', timeout: TEST_TIMEOUT_MS } as const
  const { status, stdout, stderr } = spawnSync(process.execPath, ['--input-type=module'], options)
  expect({ status, stderr }).toMatchObject({ status: 0 })
  expect(JSON.parse(stdout)).toEqual({
    afterWallStep: { isLost: false, hasTimeLeft: true },
    afterSuspend: { hasTimeLeft: false, code: 'lock.lost', isGrantedAgain: true },
  })
})
