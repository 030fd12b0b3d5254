/**
 * Measures the CPU time of an idle encrypted cluster relative to an unencrypted one of the same
 * size. Both run at the same time, because the variation between runs on a shared machine exceeds
 * the cost of encryption.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

const AGENT_COUNT = 30
const BASE_PORT = 31_100
/** Long enough for membership to converge and for one-time startup work to finish. */
const WARMUP_MS = 45_000
const WINDOW_MS = 20_000
const WINDOW_COUNT = 5

/** @returns the ratio of encrypted to unencrypted CPU time for each measurement window */
export async function measureEncryptionCpuRatio(
  folder: string,
  keyring: string,
): Promise<readonly number[]> {
  const start = (cluster: string, first: number, extraFlags: readonly string[]): ChildProcess[] =>
    Array.from({ length: AGENT_COUNT }, (_, i) => {
      const at = ['--cluster', cluster, '--bind', `127.0.0.1:${first + i}`, '--api', 'off']
      const data = ['--seeds', `127.0.0.1:${first}`, '--data-dir', join(folder, `${cluster}-${i}`)]
      const argv = ['dist/murmur.js', 'agent', '--name', `n${i}`, ...at, ...data, ...extraFlags]
      return spawn(process.execPath, argv, { stdio: 'ignore' })
    })
  const plain = start('plain', BASE_PORT, [])
  const encrypted = start('sealed', BASE_PORT + AGENT_COUNT, ['--keyring', keyring])
  try {
    await sleep(WARMUP_MS)
    const ratios: number[] = []
    for (let i = 0; i < WINDOW_COUNT; i++) {
      const before = [readCpuNanos(plain), readCpuNanos(encrypted)] as const
      await sleep(WINDOW_MS)
      ratios.push((readCpuNanos(encrypted) - before[1]) / (readCpuNanos(plain) - before[0]))
    }
    return ratios
  } finally {
    for (const agent of [...plain, ...encrypted]) agent.kill()
  }
}

/** Total CPU time of all threads of these processes, in nanoseconds. */
function readCpuNanos(agents: readonly ChildProcess[]): number {
  return agents
    .flatMap(({ pid }) => readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`))
    .map((task) => Number(readFileSync(join(task, 'schedstat'), 'utf8').split(' ')[0]))
    .reduce((sum, each) => sum + each, 0)
}
