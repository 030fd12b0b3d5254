/** Draws the last messages of a failing run as a sequence diagram, with a column per node. */
import type { Millis } from '../../src/base/machine.ts'
import type { Message } from './given/cluster.ts'

const LINES = 24
const COLUMNS_MAX = 7
const WIDTH = 12
/** The most characters shown of one message. */
const LONGEST = 60

/** @param node show only the messages from and to this node */
export function diagram(messages: readonly Message[], at: Millis, node?: string): string[] {
  const before = messages.filter((message) => message.at <= at)
  const near = before.filter(({ from, to }) => node === undefined || from === node || to === node)
  const shown: Message[] = []
  const names = new Set<string>(node === undefined ? [] : [node])
  for (const message of near.reverse()) {
    const wanted = new Set([...names, message.from, message.to])
    if (wanted.size > COLUMNS_MAX) continue
    for (const name of wanted) names.add(name)
    shown.unshift(message)
    if (shown.length === LINES) break
  }
  const columns = [...names].sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
  const head = columns.map((name) => name.padEnd(WIDTH)).join('')
  return [`${' '.repeat(12)}${head}`.trimEnd(), ...shown.map((each) => lineOf(each, columns))]
}

function lineOf({ at, from, to, text }: Message, columns: readonly string[]): string {
  const start = columns.indexOf(from) * WIDTH
  const end = columns.indexOf(to) * WIDTH
  const left = Math.min(start, end)
  const right = Math.max(start, end)
  const room = Math.max(0, right - left - 4)
  // Text that does not fit on the arrow follows it.
  const words = text.length > room ? '' : text
  const line = `${words}${'─'.repeat(room - words.length)}`
  const arrow = start < end ? `●─${line}─▶` : `◀─${line}─●`
  const rest = words === text ? '' : `  ${text.slice(0, LONGEST)}`
  const time = `${(at / 1000).toFixed(3)} s`.padStart(10)
  return `${time}  ${' '.repeat(left)}${left === right ? '●' : arrow}${rest}`
}
