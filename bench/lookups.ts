/** Measures lookups and changes of rings in CPU time. */
import { at } from '../src/base/assert.ts'
import { median } from './statistics.ts'

const KEYS = 16384
const ROUNDS = 15
const ROUND_MS = 20

/** The keys to look up. */
export const texts = Array.from(
  { length: KEYS },
  (_, i) => `user:${(i * 2654435761) % 4294967296}:${i}`,
)

function cpuMillis(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

export type Lookup = (key: string) => unknown

/** Returns each lookup's calls per second of CPU time. */
export function measureRates(
  lookups: readonly Lookup[],
  keys: readonly string[],
  roundCount = ROUNDS,
): number[] {
  const runRound = (): number[] => lookups.map((lookup) => measureRate(lookup, keys))
  // The first rounds include compilation.
  const rounds = Array.from({ length: 2 + roundCount }, runRound).slice(2)
  return lookups.map((_, i) => median(rounds.map((rates) => at(rates, i))))
}

function measureRate(lookup: Lookup, keys: readonly string[]): number {
  const start = cpuMillis()
  for (let calls = 0; ;) {
    for (const end = calls + 2000; calls < end; calls++) lookup(keys[calls & (KEYS - 1)] ?? '')
    const used = cpuMillis() - start
    if (used >= ROUND_MS) return (calls / used) * 1000
  }
}

/** The median CPU time of `times` calls, in milliseconds. */
export function measureCpu(times: number, call: (i: number) => unknown): number {
  return median(
    Array.from({ length: times }, (_, i) => {
      const start = cpuMillis()
      call(i)
      return cpuMillis() - start
    }),
  )
}
