/**
 * 0.14.0 dated its entries by the wall clock. If the first later run finds that clock wrong, it
 * ends them with a mark in each topic. Their order in the files tells them from later ones, which
 * their times cannot. A read shifts them by the clock's present error, as 0.14.0 did: the clock
 * may have been wrong only since the host started.
 */
import type { Millis } from '../../../base/machine.ts'
import { parseEntry, splitLines } from './entry.ts'

export const CORRECTION_EVENT = 'history.corrected'

/**
 * @param segments those of one topic, oldest first
 * @param millis what the wall clock lacks
 */
export function applyCorrection<T extends { readonly text: string }>(
  segments: readonly T[],
  millis: Millis,
): readonly T[] {
  if (millis === 0) return segments
  for (const [index, { text }] of segments.entries()) {
    const lines = text.includes(CORRECTION_EVENT) ? splitLines(text) : []
    const mark = lines.find(isCorrection)
    if (mark === undefined) continue
    const shift = (part: string): string =>
      part.replaceAll(/(?<=^\[)\d{1,15}(?=,)/gm, (time) =>
        String(Math.round(Number(time) + millis)),
      )
    return segments.map((segment, i) => {
      const end = i < index ? Infinity : i === index ? text.indexOf(mark) : 0
      return { ...segment, text: shift(segment.text.slice(0, end)) + segment.text.slice(end) }
    })
  }
  return segments
}

function isCorrection(line: string): boolean {
  return parseEntry(line)?.event === CORRECTION_EVENT
}
