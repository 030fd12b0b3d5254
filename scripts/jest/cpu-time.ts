/**
 * Measures the CPU time of a test file, with that of the processes that it starts. Only Linux
 * reports the latter; on other systems the figure is that of Jest's worker alone.
 *
 * The kernel adds the time of a process to that of the parent that waits for it. That leaves out
 * orphans, such as the agents of `murmur local up`, so these are sampled.
 */
import { readFileSync, readdirSync } from 'node:fs'

/** Processes inherit this variable. Its value is the worker's process ID, a colon and the file. */
const OWNER_VARIABLE = 'TESTS_CPU_OWNER'
/** The unit of the times in /proc, `USER_HZ`. */
const TICKS_PER_SECOND = 100
const SAMPLE_INTERVAL_MS = 500

/**
 * Starts to measure a test file in the process that runs it.
 *
 * @returns the CPU seconds since then, without those of orphans
 */
export function startCpuTimer(path: string): () => number {
  process.env[OWNER_VARIABLE] = `${process.pid}:${path}`
  const start = readCpuSeconds()
  return () => readCpuSeconds() - start
}

function readCpuSeconds() {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6 + (readStat('self')?.childSeconds ?? 0)
}

/** Samples the CPU time of orphans. What one uses after its last sample is not counted. */
export class OrphanSampler {
  /** the owner of each running process, by its ID */
  #owners = new Map<string, string | undefined>()
  /** by process ID and start time */
  #orphans = new Map<string, { path: string; seconds: number }>()
  #timer =
    process.platform === 'linux'
      ? setInterval(() => this.#sample(), SAMPLE_INTERVAL_MS).unref()
      : undefined

  stop() {
    clearInterval(this.#timer)
  }

  /** @param path a test file */
  getSeconds(path: string) {
    const orphans = [...this.#orphans.values()].filter((orphan) => orphan.path === path)
    return orphans.reduce((total, { seconds }) => total + seconds, 0)
  }

  #sample() {
    const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name))
    this.#owners = new Map(
      pids.map((pid) => [pid, this.#owners.has(pid) ? this.#owners.get(pid) : readOwner(pid)]),
    )
    for (const [pid, owner] of this.#owners) {
      const stat = owner === undefined ? undefined : readStat(pid)
      if (owner === undefined || stat === undefined) continue
      const hasParent =
        owner.startsWith(`${stat.parent}:`) || this.#owners.get(stat.parent) !== undefined
      if (hasParent) continue
      this.#orphans.set(`${pid}:${stat.startTime}`, {
        path: owner.slice(owner.indexOf(':') + 1),
        seconds: stat.seconds + stat.childSeconds,
      })
    }
  }
}

function readOwner(pid: string) {
  const prefix = `${OWNER_VARIABLE}=`
  const variables = readProcessFile(pid, 'environ')?.split('\0')
  return variables?.find((each) => each.startsWith(prefix))?.slice(prefix.length)
}

/** Reads /proc/PID/stat. The fields have the numbers of proc(5); the second may contain spaces. */
function readStat(pid: string) {
  const stat = readProcessFile(pid, 'stat')
  if (stat === undefined) return undefined
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const field = (number: number) => Number(fields[number - 3])
  return {
    parent: String(field(4)),
    seconds: (field(14) + field(15)) / TICKS_PER_SECOND,
    childSeconds: (field(16) + field(17)) / TICKS_PER_SECOND,
    startTime: field(22),
  }
}

/** @returns nothing if the process has exited or belongs to another user */
function readProcessFile(pid: string, name: string): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch {
    return undefined
  }
}
