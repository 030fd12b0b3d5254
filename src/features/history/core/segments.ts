/** Selects the lines of one topic from the text of its segments, and notes where entries are absent. */
import type { Millis } from '../../../base/machine.ts'
import { utf8Length } from '../../../base/utf8.ts'
import { CORRECTION_EVENT } from './correction.ts'
import { formatEntry, matchesFilter, parseEntry, readInteger, readTime } from './entry.ts'
import type { HistoryFilter, Topic } from './entry.ts'
import { createGap, HOLE_EVENT, type Gap } from './gaps.ts'
import { isUncompensatedStep } from './history-clock.ts'
import { applyLimit } from './limits.ts'

export interface Segment {
  readonly text: string
  /** No entry is later, not even a corrupt one. */
  readonly writtenAt: number
}

/** Ends the longest entries of deleted segments. It has their span, and the longest that is gone as its detail. */
const CUT_EVENT = 'history.cut'
const STRING = String.raw`"[^"\\\0-\x1f]*(?:\\(?:["\\/bfnrt]|u[\da-f]{4})[^"\\\0-\x1f]*)*"`
const INTEGER = String.raw`(?:0|-?[1-9]\d{0,14})`
/** Accepts the lines that `formatEntry` writes, in a fraction of the time that parsing them takes. */
const VALID_LINE = new RegExp(
  String.raw`\[${INTEGER},${STRING},${STRING},${STRING},${STRING},${INTEGER}(?:,${STRING})*\](?=\n|$)`,
  'y',
)
const NOT_ASCII = /[^ -~]/
const ALL = { since: -Infinity, until: Infinity, topics: [], subjects: [], mentions: [] }

/** Whether a limit drops the topic's shortest entries, and not its oldest. */
export function hasLengths(topic: Topic): boolean {
  return topic === 'stalls' || topic === 'suspicions'
}

export class TopicScan {
  readonly topic: Topic
  /** Those that the filter selects. */
  readonly lines: string[] = []
  /** All of them, whatever the filter. */
  readonly gaps: Gap[] = []
  /** The topic is complete only from this time on, apart from its gaps. */
  begins: number
  /** The last step of the clock, whatever the filter. */
  lastClockStep: string | undefined
  /** The entries before this time are on a wall clock that may have been wrong. */
  correctedAt = 0
  private readonly filter: HistoryFilter
  /** A line that has none of these is not about the filter's node. */
  private readonly references: readonly string[]
  private previousTime = 0

  constructor(topic: Topic, filter: HistoryFilter, begins: number) {
    this.topic = topic
    this.filter = filter
    this.begins = begins
    this.references = [...filter.subjects, ...filter.mentions].map((it) => JSON.stringify(it))
  }

  /** Adds the segment before the current one. An earlier one may have been deleted. */
  addOld(segment: Segment): void {
    const firstTime = this.add(segment)
    const cut = this.gaps.findLast(({ reason }) => reason === 'cut')
    this.begins = Math.max(this.begins, cut?.from ?? firstTime ?? 0)
  }

  /** @returns the time of the first valid line */
  add({ text, writtenAt }: Segment): number | undefined {
    const { since, until } = this.filter
    const hasMarks = text.includes('"history.') || text.includes('"clock.stepped"')
    let firstTime: number | undefined
    let isCorrupt = false
    for (let start = 0; start < text.length;) {
      VALID_LINE.lastIndex = start
      if (!VALID_LINE.test(text)) {
        isCorrupt ||= text[start] !== '\n'
        start = text.indexOf('\n', start) + 1 || text.length
        continue
      }
      const line = text.slice(start, VALID_LINE.lastIndex)
      const time = readInteger(text, start + 1)
      start += line.length + 1
      if (isCorrupt) this.addCorruption(time)
      isCorrupt = false
      firstTime ??= time
      const isEntry = !hasMarks || this.readMark(line)
      if (isEntry && time >= since && time <= until && this.isAboutNode(line)) this.lines.push(line)
      this.previousTime = time
    }
    if (isCorrupt) this.addCorruption(Math.max(this.previousTime, Math.ceil(writtenAt)))
    return firstTime
  }

  private isAboutNode(line: string): boolean {
    const { references, filter } = this
    if (references.length === 0) return true
    return references.some((it) => line.includes(it)) && matchesFilter(line, filter)
  }

  /** A topic with lengths has its oldest entries in the middle, so time running back leaves no bounds. */
  private addCorruption(nextTime: number): void {
    const { topic, previousTime } = this
    const bounds = [Math.min(previousTime, nextTime), Math.max(previousTime, nextTime)] as const
    const [from, to] = hasLengths(topic) && nextTime < previousTime ? [0, Infinity] : bounds
    this.gaps.push(createGap('lost', topic, from, to))
  }

  /** @returns false if the line only serves the files */
  private readMark(line: string): boolean {
    const { topic } = this
    const eventStart = line.indexOf(',') + 1
    if (isUncompensatedStep(line)) this.lastClockStep = line
    const mark = line.startsWith('"history.', eventStart) ? parseEntry(line) : undefined
    if (mark === undefined) return true
    const { time, event, detail, millis } = mark
    // 0.14.0 did not record where a hole begins.
    const from = millis === 0 ? Math.min(this.previousTime, time) : time - millis
    if (event === HOLE_EVENT)
      this.gaps.push(createGap('lost', topic === 'runs' ? null : topic, from, time))
    if (event === CUT_EVENT) this.gaps.push(createGap('cut', topic, from, time, Number(detail)))
    if (event === CORRECTION_EVENT) this.correctedAt = time
    return event !== CUT_EVENT && event !== CORRECTION_EVENT
  }
}

/** Applies the rule of all limits to the lines of some topics, each oldest first. */
export function cutLines(
  topics: readonly { readonly topic: Topic; readonly lines: readonly string[] }[],
  maxBytes: number,
): { kept: string[]; gaps: Gap[] } {
  const kinds = topics.map(({ topic, lines }) => ({
    topic,
    entries: lines,
    getLength: hasLengths(topic) ? readLength : undefined,
  }))
  const divided = applyLimit(kinds, maxBytes, measureLine)
  const gaps = divided
    .filter(({ dropped }) => dropped.length > 0)
    .map(({ kind: { topic, getLength }, dropped }) => {
      let from = Infinity
      let to = 0
      let longest = 0
      for (const line of dropped) {
        const time = readTime(line)
        from = Math.min(from, time)
        to = Math.max(to, time)
        if (getLength) longest = Math.max(longest, getLength(line))
      }
      return createGap('cut', topic, from, to, getLength ? longest : null)
    })
  return { kept: divided.flatMap(({ kept }) => kept), gaps }
}

/** Returns the text that is kept of a segment which is being deleted: its longest entries after any hole. */
export function keepLongest(topic: Topic, segment: Segment, maxBytes: number): string {
  const scan = new TopicScan(topic, ALL, 0)
  scan.addOld(segment)
  const { lost = [], cut = [] } = Object.groupBy(scan.gaps, ({ reason }) => reason)
  const begins = lost.reduce((latest, { to }) => Math.max(latest, to + 1), scan.begins)
  const lines = scan.lines
    .filter((line) => readTime(line) >= begins)
    .sort((a, b) => readTime(a) - readTime(b))
  const last = lines.at(-1)
  if (last === undefined) return ''
  const { kept, gaps } = cutLines([{ topic, lines }], maxBytes - measureLine(last))
  const longest = Math.max(0, ...[...cut, ...gaps].map(({ longestMs }) => longestMs ?? 0))
  const time = readTime(last)
  const fields = { hostId: '', name: '', detail: String(longest), mentions: [] }
  const mark = formatEntry({
    time,
    event: CUT_EVENT,
    millis: Math.max(1, time - begins),
    ...fields,
  })
  return kept.map((line) => `\n${line}`).join('') + mark
}

function measureLine(line: string): number {
  return (NOT_ASCII.test(line) ? utf8Length(line) : line.length) + 1
}

/** The length is the last field, unless the entry mentions nodes. */
function readLength(line: string): Millis {
  return line.endsWith('"]')
    ? (parseEntry(line)?.millis ?? 0)
    : readInteger(line, line.lastIndexOf(',') + 1)
}
