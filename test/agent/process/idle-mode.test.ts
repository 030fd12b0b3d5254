/** Tests when an agent's process leaves idle mode, and that V8 then optimizes its code again. */
import { afterEach, describe, expect, jest, test } from '@jest/globals'
import { transformSync } from 'esbuild'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import {
  LOAD_CHECK_INTERVAL_MS,
  MAX_IDLE_CPU_MS,
  MAX_IDLE_TOKENS,
  waitForLoad,
} from '../../../src/agent/process/idle-mode.js'
import { machineClock } from '../../../src/agent/system/clock.js'
import { Scope } from '../../../src/agent/system/scope.js'

describe('waitForLoad', () => {
  afterEach(() => void jest.useRealTimers())

  const [idle, busy] = [MAX_IDLE_CPU_MS, MAX_IDLE_CPU_MS + 1]

  test.each([
    {
      cause: 'two busy intervals in a row',
      cpuMs: [10 * busy, idle, idle, busy, idle, busy, busy],
      tokens: 0,
    },
    { cause: 'growth beyond the limit of tokens', cpuMs: [idle, idle, idle], tokens: 1 },
  ])('resolves after $cause, and not before', async ({ cpuMs, tokens }) => {
    jest.useFakeTimers()
    const scope = new Scope(machineClock, () => undefined)
    const current = { cpuMs: 5000, tokens: MAX_IDLE_TOKENS, isLoaded: false }
    void waitForLoad(
      scope,
      () => current.tokens,
      () => current.cpuMs,
    ).then(() => (current.isLoaded = true))
    for (const [index, used] of cpuMs.entries()) {
      expect(current.isLoaded).toBe(false)
      current.cpuMs += used
      if (index === cpuMs.length - 1) current.tokens += tokens
      await jest.advanceTimersByTimeAsync(LOAD_CHECK_INTERVAL_MS)
    }
    expect(current.isLoaded).toBe(true)
    expect(jest.getTimerCount()).toBe(0)
  })
})

/** Runs a hot function in idle mode and after it, and returns in which phases V8 optimized it. */
function findOptimizedPhases(...nodeOptions: readonly string[]): boolean[] {
  const source = readFileSync('src/agent/process/idle-mode.ts', 'utf8')
  const script = `${transformSync(source, { loader: 'ts' }).code}
    const hot = (n) => { let sum = 0; for (let i = 0; i < n; i++) sum += i; return sum }
    const phases = []
    for (const isIdle of [true, false]) {
      await setIdleMode(isIdle)
      for (let call = 0; call < 30_000; call++) hot(100)
      phases.push(%ActiveTierIsTurbofan(hot))
    }
    console.log(JSON.stringify(phases))`
  const synchronous = ['--allow-natives-syntax', '--no-concurrent-recompilation', '--no-use-osr']
  const args = [...synchronous, ...nodeOptions, '--input-type=module']
  return JSON.parse(
    execFileSync(process.execPath, args, { input: script, encoding: 'utf8' }),
  ) as boolean[]
}

test('a function that became hot in idle mode is optimized only after it', () => {
  expect(findOptimizedPhases()).toEqual([false, true])
})

test("idle mode respects the operator's compiler options", () => {
  expect(findOptimizedPhases('--no-opt')).toEqual([false, false])
  expect(findOptimizedPhases('--opt')).toEqual([true, true])
})
