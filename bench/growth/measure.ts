/** Measures the cost of one call of a case. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Subject } from './subject.ts'
import type { Sizes } from './application-requests.ts'
import type { Case } from './suite.ts'

/** A sample has as many calls as take this much CPU time. */
const SAMPLE_MS = 8
const MAX_SAMPLES = 4
/** No further sample starts once those of a case have taken this long. */
const CASE_BUDGET_MS = 200

export interface Cost {
  readonly cpuMs: number
  readonly peakMib: number
}

/** Takes the cheapest sample, because compilation and background work only add to one. */
export async function measureCase(subject: Subject, each: Case, sizes: Sizes): Promise<Cost> {
  let calls = 0
  const sample = async (count: number): Promise<number> => {
    const before = subject.readCpuMs()
    if (each.call === undefined) await subject.ask({ kind: 'call', from: calls, count })
    else for (let i = 0; i < count; i++) await each.call(subject, calls + i, sizes)
    calls += count
    return subject.readCpuMs() - before
  }
  subject.takePeakMib()
  const firstMs = await sample(1)
  if (each.isSingle) return { cpuMs: firstMs, peakMib: subject.takePeakMib() }
  const perCall: number[] = []
  for (let count = 1, spentMs = 0; perCall.length < MAX_SAMPLES && spentMs < CASE_BUDGET_MS;) {
    const ms = await sample(count)
    if (ms < SAMPLE_MS) count = Math.ceil(count * Math.min(16, (1.5 * SAMPLE_MS) / ms))
    else {
      perCall.push(ms / count)
      spentMs += ms
    }
  }
  return { cpuMs: Math.min(...perCall), peakMib: subject.takePeakMib() }
}

/** Saves the CPU profiles of the agents and of the commands during `work` in a new folder. */
export async function withProfile<T>(
  subject: Subject,
  folder: string,
  work: () => Promise<T>,
): Promise<T> {
  mkdirSync(folder, { recursive: true })
  subject.profileFolder = folder
  if (!subject.hasApplication) return work()
  await subject.ask({ kind: 'start profile' })
  return work().finally(() =>
    subject.ask({ kind: 'save profile', file: join(folder, 'agents.cpuprofile') }),
  )
}
