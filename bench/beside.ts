/**
 * Measures the CPU time of an idle encrypted cluster relative to an unencrypted one of the same
 * size. Both run at the same time, because the variation between runs on a shared machine exceeds
 * the cost of encryption.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

const AGENTS = 30
const PORT = 31_100
/** Long enough for membership to converge and for one-time startup work to finish. */
const SETTLED = 45_000
const WINDOW = 20_000
const WINDOWS = 5

/** @returns the ratio of encrypted to unencrypted CPU time for each measurement window */
export async function besidePlain(folder: string, keyring: string): Promise<readonly number[]> {
  const start = (cluster: string, first: number, own: readonly string[]): ChildProcess[] =>
    Array.from({ length: AGENTS }, (_, i) => {
      const at = ['--cluster', cluster, '--bind', `127.0.0.1:${first + i}`, '--api', 'off']
      const data = ['--seeds', `127.0.0.1:${first}`, '--data-dir', join(folder, `${cluster}-${i}`)]
      const argv = ['dist/murmur.js', 'agent', '--name', `n${i}`, ...at, ...data, ...own]
      return spawn(process.execPath, argv, { stdio: 'ignore' })
    })
  const plain = start('plain', PORT, [])
  const sealed = start('sealed', PORT + AGENTS, ['--keyring', keyring])
  try {
    await sleep(SETTLED)
    const ratios: number[] = []
    for (let i = 0; i < WINDOWS; i++) {
      const before = [usedBy(plain), usedBy(sealed)] as const
      await sleep(WINDOW)
      ratios.push((usedBy(sealed) - before[1]) / (usedBy(plain) - before[0]))
    }
    return ratios
  } finally {
    for (const agent of [...plain, ...sealed]) agent.kill()
  }
}

/** Total CPU time of all threads of these processes, in nanoseconds. */
function usedBy(agents: readonly ChildProcess[]): number {
  return agents
    .flatMap(({ pid }) => readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`))
    .map((task) => Number(readFileSync(join(task, 'schedstat'), 'utf8').split(' ')[0]))
    .reduce((sum, each) => sum + each, 0)
}
