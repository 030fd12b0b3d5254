/** The table of a full ring, with a column for each step. */
import { formatCount, formatNumber, NOT_MEASURED } from './cells.ts'
import type { PartName } from './parts.ts'
import { FULL_RING_STEPS, type RecordOf } from './records.ts'
import type { Results } from './results.ts'

type Step = RecordOf<'full-ring'>

const STEP_TITLES: Record<Step['step'], string> = {
  idle: 'Requests only',
  backup: 'Backup',
  restart: 'Rolling restart',
  join: 'Join and cleanup',
  decommission: 'Decommission',
}

export function fullRing(results: Results, part: PartName): string[][] {
  if (!results.parts.has(part))
    return [
      ['Part', 'Result'],
      [`\`${part}\``, NOT_MEASURED],
    ]
  const system = 'murmur'
  const steps = FULL_RING_STEPS.map((step) => results.find(part, 'full-ring', { system, step }))
  const row = (label: string, format: (step: Step) => string): string[] => [
    label,
    ...steps.map((step) => (step === undefined ? NOT_MEASURED : format(step))),
  ]
  const size = formatNumber(steps[0]?.mibPerNode, ' MiB per node')
  const rows = results.find(part, 'full-ring-rows', { system })
  return [
    [size, ...FULL_RING_STEPS.map((step) => STEP_TITLES[step])],
    row('Time, s', (step) => formatNumber(step.seconds)),
    row('CPU time, s', (step) => formatNumber(step.cpuSeconds)),
    row('Written, MiB', (step) => formatNumber(step.writtenMib)),
    row('Peak disk space, MiB', (step) => formatNumber(step.peakDiskMib)),
    row('*Load* afterwards, MiB', (step) => formatNumber(step.loadMib)),
    row('Peak anonymous memory, MiB', (step) => formatNumber(step.anonymousMib)),
    row('Longest pause, ms', (step) => formatNumber(step.pauseMs)),
    row('99th percentile of latency, ms', (step) => formatNumber(step.p99Ms)),
    row(
      'Failed requests',
      (step) => `${formatCount(step.failedRequests)} of ${formatCount(step.requests)}`,
    ),
    row('False downs', (step) => formatCount(step.falseDowns)),
    [
      'Lost rows or replicas at the end',
      ...steps.slice(1).map(() => ''),
      formatCount(rows && rows.lostRows + Math.abs(rows.missingReplicas)),
    ],
  ]
}
