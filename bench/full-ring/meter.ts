/** Samples what the agents use during one step. */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { readCpuMillis, readWrittenBytes } from '../proc.ts'
import { readMemoryMib } from '../requests/comparison.ts'
import { sendRequest } from './client.ts'
import type { AgentName, Ring } from './ring.ts'
import { MIB } from './rows.ts'

const PROCESS_INTERVAL_MS = 100
const DISK_INTERVAL_MS = 2000

const DownEvent = v.object({ event: v.literal('member.down'), node: v.string(), time: v.string() })

interface Counters {
  readonly cpuSeconds: number
  readonly writtenMib: number
}

export class Meter {
  private readonly ring: Ring
  private readonly startedAt = Date.now()
  /** By process ID, so that a restart loses nothing. */
  private readonly counters = new Map<number, Counters>()
  private readonly initial: Counters
  private readonly seen = new Set<AgentName>()
  private readonly diskSamples: number[] = []
  private readonly samplers: Promise<unknown>
  private anonymousMib = 0
  private pauseMs = 0
  private isRunning = true

  constructor(ring: Ring) {
    this.ring = ring
    this.sampleProcesses()
    this.initial = this.sumCounters()
    this.samplers = Promise.all([
      this.repeat(PROCESS_INTERVAL_MS, () => this.sampleProcesses()),
      this.repeat(PROCESS_INTERVAL_MS, () => this.samplePause()),
      this.repeat(DISK_INTERVAL_MS, () => this.sampleDisk()),
    ])
  }

  async finish() {
    this.isRunning = false
    await this.samplers
    this.sampleProcesses()
    return {
      seconds: (Date.now() - this.startedAt) / 1000,
      cpuSeconds: this.sumCounters().cpuSeconds - this.initial.cpuSeconds,
      writtenMib: this.sumCounters().writtenMib - this.initial.writtenMib,
      startDiskMib: this.diskSamples[0] ?? 0,
      peakDiskMib: Math.max(...this.diskSamples),
      anonymousMib: this.anonymousMib,
      pauseMs: this.pauseMs,
      falseDowns: this.countFalseDowns(),
    }
  }

  private async repeat(intervalMs: number, sample: () => unknown): Promise<void> {
    while (this.isRunning) await Promise.all([sample(), sleep(intervalMs)])
  }

  private sampleProcesses(): void {
    const { processes } = this.ring
    for (const name of processes.running) {
      const pid = processes.getPid(name)
      const anonymousMib = readMemoryMib(pid, 'RssAnon')
      // The process has just exited.
      if (Number.isNaN(anonymousMib)) continue
      this.anonymousMib = Math.max(this.anonymousMib, anonymousMib)
      const writtenMib = readWrittenBytes(pid) / MIB
      this.counters.set(pid, { cpuSeconds: readCpuMillis(pid) / 1000, writtenMib })
      this.seen.add(name)
    }
  }

  /** `/livez` does no work, so its latency is the time for which an event loop was not available. */
  private async samplePause(): Promise<void> {
    const start = performance.now()
    const urls = [...this.ring.serving].map((name) => `${this.ring.getUrl(name)}/livez`)
    await Promise.allSettled(urls.map((url) => sendRequest(url)))
    this.pauseMs = Math.max(this.pauseMs, performance.now() - start)
  }

  private async sampleDisk(): Promise<void> {
    const sizes = this.ring.processes.running.map((name) =>
      measureFolderMib(this.ring.getRowsDirectory(name)),
    )
    this.diskSamples.push(Math.max(...(await Promise.all(sizes))))
  }

  private sumCounters(): Counters {
    const sum = (field: keyof Counters): number =>
      [...this.counters.values()].reduce((total, each) => total + each[field], 0)
    return { cpuSeconds: sum('cpuSeconds'), writtenMib: sum('writtenMib') }
  }

  private countFalseDowns(): number {
    return [...this.seen]
      .flatMap((name) => readFileSync(join(this.ring.folder, `${name}.log`), 'utf8').split('\n'))
      .filter((line) => line.includes('"event":"member.down"'))
      .map((line) => v.parse(DownEvent, JSON.parse(line)))
      .map(({ node, time }) => ({ node, at: Date.parse(time) }))
      .filter(({ node, at }) => at >= this.startedAt && !this.ring.wasStopped(node, at)).length
  }
}

/** `du` fails if LevelDB deletes a file meanwhile, but still prints the sum of the others. */
function measureFolderMib(folder: string): Promise<number> {
  return new Promise((resolve) =>
    execFile('du', ['-sm', folder], (_, output) => resolve(Number.parseInt(output) || 0)),
  )
}
