/** Runs the night of a seed, and judges what the history tells of it. */
import type { Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import { LOOK_AROUND_MS, mergeHistories } from '../../../src/features/history/core/merge.ts'
import { NightJudge, type Falsehood, type FaultOutcome } from './judge.ts'
import { drawNight, type NightFaultKind } from './night.ts'
import { runNight, type NightRecord } from './night-run.ts'

const RANGE_MS: Millis = 60_000

export interface NightOutcome {
  readonly seed: number
  readonly members: number
  readonly incidents: number
  readonly falsehoods: readonly Falsehood[]
  readonly faults: readonly { readonly kind: NightFaultKind; readonly outcome: FaultOutcome }[]
}

/** Judges the history of the whole night, and that of a drawn minute. */
export function tryNight(seed: number, maxMembers?: number): NightOutcome {
  const night = drawNight(seed, maxMembers)
  const record = runNight(night)
  const judge = new NightJudge(night, record)
  const { incidents } = mergeHistories(record.histories, { unread: record.unread })
  const since = Random.from(seed).fork('range').between(0, night.end)
  return {
    seed,
    members: night.nodes.length,
    incidents: incidents.length,
    falsehoods: [
      ...judge.findUntrue(incidents),
      ...judge.findOmitted(incidents),
      ...judge.findUntrue(mergeRange(record, since, since + RANGE_MS).incidents),
    ],
    faults: night.faults.map((fault) => ({
      kind: fault.kind,
      outcome: judge.rate(fault, incidents),
    })),
  }
}

export function mergeRange({ histories, unread }: NightRecord, since: Millis, until: Millis) {
  const readUntil = until + LOOK_AROUND_MS
  const read = histories.map((agent) => ({
    ...agent,
    entries: agent.entries.filter(
      ({ time }) => time >= since - LOOK_AROUND_MS && time <= readUntil,
    ),
  }))
  return mergeHistories(read, { unread, since, until, readUntil })
}
