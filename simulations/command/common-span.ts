/**
 * A run lasts until its protocol has converged, so a slow one has more time for wrong verdicts.
 * Protocols are therefore compared by the verdicts within the shortest run.
 */
import { formatList } from '../../src/base/text/format-list.ts'
import type { Millis } from '../../src/base/machine.ts'
import { formatMeasureValue } from '../scenarios/measures/labels.ts'
import { selectApplicable, type VariantResult } from './run-plan.ts'

export interface CommonSpan {
  /** The results, with the counts of verdicts that they had by the end of the span. */
  readonly results: readonly VariantResult[]
  /** Names the span; undefined if no run had a verdict after it. */
  readonly note: string | undefined
}

export function limitToCommonSpan(all: readonly VariantResult[]): CommonSpan {
  const judged = selectApplicable(all, 'falseAlarms').filter(
    ({ measured }) => 'falseAlarms' in measured.summary,
  )
  const shortest = Math.min(...judged.map(({ measured }) => measured.until))
  const end: Millis = 1000 * Math.ceil(shortest / 1000)
  const longer = judged.filter(
    ({ measured }) => (measured.recorded.alarmHistory.at(-1)?.at ?? 0) > end,
  )
  if (longer.length === 0) return { results: all, note: undefined }
  const lengths = longer.map(
    ({ variant, measured }) => `${variant.name} (${formatSpan(measured.until)})`,
  )
  return {
    results: all.map((each) => (longer.includes(each) ? countUntil(each, end) : each)),
    note:
      `False alarms and other down verdicts are counted over the first ${formatSpan(end)}, which all runs have; ` +
      `${formatList(lengths)} ran longer, and had more.`,
  }
}

function formatSpan(span: Millis): string {
  return formatMeasureValue(span, 'ms').replace('.00 ', ' ')
}

function countUntil({ variant, measured }: VariantResult, end: Millis): VariantResult {
  const { summary, recorded } = measured
  const {
    falseAlarms = 0,
    falseAlarmsAtHealthy = 0,
    impairedMarkedDown = 0,
  } = recorded.alarmHistory.findLast(({ at }) => at <= end) ?? {}
  return {
    variant,
    measured: {
      ...measured,
      summary: {
        ...summary,
        falseAlarms,
        falseAlarmsAtHealthy,
        troubledCalledDown: impairedMarkedDown,
      },
      recorded: {
        ...recorded,
        alarms: { ...recorded.alarms, falseAlarms, falseAlarmsAtHealthy, impairedMarkedDown },
      },
    },
  }
}
