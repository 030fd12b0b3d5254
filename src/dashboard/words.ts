/** Formats values for the dashboard. Unknown sizes and shares are shown as ''. */
import { formatBytes } from '../base/quantity.js'
import { clockTime, dayAndTime, duration } from '../cli/layout/time.js'
import type { NodeAnswer } from '../client/answers.js'

export function describeBuild({ build }: Pick<NodeAnswer, 'build'>): string {
  if (!build) return 'version unknown (0.1.0 does not report it)'
  const commit = build.commit === null ? '' : `, commit ${build.commit}`
  return `version ${build.version}${commit}, supports feature level ${build.featureLevel}`
}

export function loadOf(bytes: number | null): string {
  return bytes === null ? '' : formatBytes(bytes)
}

export function shareOf(share: number | null): string {
  if (share === null) return ''
  const percent = (share * 100).toFixed(1)
  return percent === '100.0' ? '100 %' : `${percent} %`
}

/** Formats a time such as `08:33:12`, with its date unless that is today. */
export function momentOf(time: number, now: number): string {
  const isToday = dayAndTime(time).slice(0, 10) === dayAndTime(now).slice(0, 10)
  return isToday ? clockTime(time).slice(0, 8) : dayAndTime(time).slice(0, 19)
}

/** A duration in its largest unit: `34 s`, `20 min`, `3 h`. */
export function lasting(millis: number): string {
  return duration(millis).replace(/^(\d+)(?:\.\d+)? (\S+).*$/, '$1 $2')
}

export function agoIn(time: number, now: number): string {
  return `${lasting(now - time)} ago`
}
