/** Draws a sequence diagram as lines of text: a lane for each node, and a line for each row. */
import { getLane, hasArrived, type Arrow, type Row, type Sequence } from './rows.ts'
import { formatSeconds } from './words.ts'

const TIME_WIDTH = 10
const LANE_WIDTH = 4

const MARKS = { event: '◆', command: '»', fault: '!', 'fault end': '!', failure: '═', gap: '⋮' }

export function drawAsText({ title, nodes, rows }: Sequence): string[] {
  const heading = nodes.map((name) => name.padEnd(LANE_WIDTH)).join('')
  const lines = rows.map((row) => {
    const time = row.kind === 'gap' ? '' : formatSeconds(row.at)
    return `${time.padStart(TIME_WIDTH)}  ${drawLanes(row, nodes)}  ${row.label}`
  })
  return [`  ${title}`, `${' '.repeat(TIME_WIDTH)}  ${heading}`.trimEnd(), ...lines]
}

function drawLanes(row: Row, nodes: readonly string[]): string {
  const columnOf = (node: string): number => getLane(nodes, node) * LANE_WIDTH
  const cells = Array.from({ length: (nodes.length - 1) * LANE_WIDTH + 2 }, (_, column): string =>
    column % LANE_WIDTH === 0 ? '│' : ' ',
  )
  if (row.kind === 'arrow') drawArrow(row, cells, columnOf)
  else if (row.kind === 'failure') cells.fill(MARKS.failure)
  else if (row.node !== undefined) cells[columnOf(row.node)] = MARKS[row.kind]
  else for (const node of nodes) cells[columnOf(node)] = MARKS[row.kind]
  return cells.join('')
}

/** The line is dotted if the message is sent at one time and arrives at another. */
function drawArrow(
  { from, targets }: Arrow,
  cells: string[],
  columnOf: (node: string) => number,
): void {
  const start = columnOf(from)
  // A message within one lane ends beside its sender.
  const ends = targets.map(({ to, fate }) => ({
    column: columnOf(to) === start ? start + 1 : columnOf(to),
    fate,
  }))
  for (const { column, fate } of ends) {
    const line = fate === 'delivered' || fate === 'lost' ? '─' : '┄'
    cells.fill(line, Math.min(start, column), Math.max(start, column))
  }
  cells[start] = '●'
  for (const { column, fate } of ends)
    if (hasArrived(fate)) cells[column] = column > start ? '▶' : '◀'
    else cells[column] = fate === 'lost' ? '×' : '○'
}
