/** Formats values for the dashboard. Unknown sizes and shares are shown as ''. */
import { formatPercent } from '../../../base/text/format-percent.ts'
import { formatBytes } from '../../../base/text/quantity.ts'
import { formatClockTime, formatDateTime, formatElapsed } from '../../../cli/layout/time.ts'
import type { NodeResponse } from '../../../client/api/response-schemas.ts'

export function describeBuild({ build }: Pick<NodeResponse, 'build'>): string {
  if (!build) return 'version not yet reported'
  const commit = build.commit === null ? '' : `, commit ${build.commit}`
  return `version ${build.version}${commit}, supports feature level ${build.featureLevel}`
}

export function formatOptionalBytes(bytes: number | null): string {
  return bytes === null ? '' : formatBytes(bytes)
}

export function formatShare(share: number | null): string {
  if (share === null) return ''
  const percent = formatPercent(share)
  return percent === '100.0 %' ? '100 %' : percent
}

/** Formats a time such as `08:33:12`, with its date unless that is today. */
export function formatTimeOfDay(time: number, now: number): string {
  const isToday = formatDateTime(time).slice(0, 10) === formatDateTime(now).slice(0, 10)
  return isToday ? formatClockTime(time).slice(0, 8) : formatDateTime(time).slice(0, 19)
}

/** A duration in its largest unit: `34 s`, `20 min`, `3 h`. */
export function formatCoarseDuration(millis: number): string {
  return formatElapsed(millis).replace(/^(\d+)(?:\.\d+)? (\S+).*$/, '$1 $2')
}

export function formatCoarseAge(time: number, now: number): string {
  return `${formatCoarseDuration(now - time)} ago`
}
