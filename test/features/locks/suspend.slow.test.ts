/**
 * Tests a lock holder in a real process whose clocks move as they do on Linux. A suspend advances
 * CLOCK_BOOTTIME, the uptime and the wall clock, but neither the monotonic clock nor any timer.
 */
import { beforeAll, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { ensureBuilt } from '../../harness/built.ts'
import { TEST_TIMEOUT_MS } from '../../harness/until.ts'

const HOUR_MS = 3_600_000

/** Prints what becomes of a lock after each move of the clocks in `MOVES`. */
const PROGRAM = `
  import { once } from 'node:events'
  import { mkdtempSync, rmSync } from 'node:fs'
  import { syncBuiltinESMExports } from 'node:module'
  import os from 'node:os'
  import { setTimeout } from 'node:timers/promises'
  const ahead = { wall: 0, uptime: 0, boot: 0 }
  const { now } = Date, { uptime } = os, { getBuiltinModule } = process
  Date.now = () => now() + ahead.wall
  os.uptime = () => uptime() + ahead.uptime / 1000
  syncBuiltinESMExports()
  const withBootTime = (ffi) => ({
    dlopen(...args) {
      const { functions } = ffi.dlopen(...args)
      const clock_gettime = (id, time) => {
        const result = functions.clock_gettime(id, time)
        if (id === 7) time[0] += BigInt(ahead.boot / 1000)
        return result
      }
      return { functions: { ...functions, clock_gettime } }
    },
  })
  process.getBuiltinModule = (id) => (id === 'node:ffi' ? withBootTime : (it) => it)(getBuiltinModule(id))
  const warnings = []
  process.on('warning', ({ name }) => name === 'MurmurationWarning' || warnings.push(name))

  const { runAgent } = await import('murmuration-cluster')
  const dataDir = mkdtempSync(os.tmpdir() + '/murmur-suspend-')
  const settings = { bind: '127.0.0.1:0', api: 'off', dataDir, expect: 1, lockTtl: 60000 }
  const agent = await runAgent(settings)
  process.emitWarning('of the application', 'ExperimentalWarning')
  const outcomes = []
  for (const move of JSON.parse(process.env.MOVES)) {
    await using lock = await agent.lock('job')
    for (const clock in move) ahead[clock] += move[clock]
    // A renewal makes up for a shorter move, without any further call.
    while (lock.remainingMs() > 0 && lock.remainingMs() < 35000) await setTimeout(20)
    if (lock.remainingMs() > 0) await (await agent.lock('another job')).release()
    else await once(lock.signal, 'abort')
    outcomes.push(lock.signal.reason?.code ?? 'held')
  }
  await agent.lock('job')
  console.log(JSON.stringify({ outcomes, warnings }))
  await agent.stop('now')
  rmSync(dataDir, { recursive: true })`

const testOnLinux = process.platform === 'linux' ? test : test.skip

beforeAll(ensureBuilt)

function run(flags: readonly string[], moves: readonly object[]): unknown {
  const env = { ...process.env, MOVES: JSON.stringify(moves) }
  const options = { input: PROGRAM, env, encoding: 'utf8', timeout: TEST_TIMEOUT_MS } as const
  const args = [...flags, '--input-type=module']
  const { status, stdout, stderr } = spawnSync(process.execPath, args, options)
  expect({ status, stderr }).toMatchObject({ status: 0 })
  return JSON.parse(stdout)
}

testOnLinux('only a suspend that the kernel reports ends a lease, and it does so at once', () => {
  const moves = [{ wall: HOUR_MS }, { wall: 50, uptime: HOUR_MS }, { boot: HOUR_MS }]
  expect(run([], moves)).toEqual({
    outcomes: ['held', 'held', 'lock.lost'],
    warnings: ['ExperimentalWarning'],
  })
})

testOnLinux('without node:ffi, a forward step of either clock counts against the lease', () => {
  const stepBackDuringSuspend = { wall: -1000, uptime: HOUR_MS }
  const moves = [{ wall: -HOUR_MS }, { wall: 30_000 }, { wall: HOUR_MS }, stepBackDuringSuspend]
  expect(run(['--no-experimental-ffi'], moves)).toEqual({
    outcomes: ['held', 'held', 'lock.lost', 'lock.lost'],
    warnings: ['ExperimentalWarning'],
  })
})
