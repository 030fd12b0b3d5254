/** What `npm run mine -- up` shows in a terminal: the steps of a ring change, and the new ring. */
import type { Address } from '../../src/base/machine.ts'
import { toPolar } from '../../src/features/dashboard/page/ring/circle.ts'
import { changeRequestFrom, type Ring } from './given/agreed.ts'
import type { NodeEvent } from './given/node.ts'
import { getShares } from './joins.ts'
import { replicasOf, ringOf } from './solution/ring.ts'

/** In lines. A character is about half as wide as a line is high. */
const RADIUS = 6
const FULL_BAR = 40
const CHANGES = new Map([
  ['in', 'join'],
  ['out', 'leave'],
])

/** Returns a sentence without its subject, for the events that lead to a ring change. */
export function describeEvent(event: NodeEvent): string | undefined {
  if (event.kind === 'up' || event.kind === 'down') return `reports ${event.peer} as ${event.kind}`
  if (event.kind !== 'fact') return undefined
  if (event.key === 'view') return `publishes its view: ${event.value}`
  if (event.key !== 'wish') return undefined
  try {
    const change = CHANGES.get(changeRequestFrom(event.value).to)
    return change === undefined ? undefined : `hears that ${event.of} asks to ${change}`
  } catch {
    // The reader may encode requests in another way.
    return undefined
  }
}

/** Draws a circle with the owner's number at each point, and a bar for each member's share. */
export function drawRing({ epoch, members }: Ring, nameOf: (address: Address) => string): string {
  const lines = Array.from({ length: 2 * RADIUS + 1 }, () => '')
  const write = (row: number, column: number, text: string): void => {
    const line = (lines[row] ?? '').padEnd(column)
    lines[row] = line.slice(0, column) + text + line.slice(column + text.length)
  }
  const entries = ringOf(members)
  for (let y = -RADIUS; y <= RADIUS; y++)
    for (let x = -RADIUS; x <= RADIUS; x++) {
      const { turn, distance } = toPolar(x, y)
      if (Math.round(distance) !== RADIUS) continue
      const [owner = ''] = replicasOf(entries, Math.floor(turn * 2 ** 32), 1)
      write(RADIUS + y, 2 * (RADIUS + x), nameOf(owner).replace(/^n/, ''))
    }
  write(RADIUS, 2 * RADIUS - 3, `ring ${epoch}`)
  const top = Math.max(0, RADIUS - Math.floor(members.length / 2))
  for (const [i, [address, share]] of [...getShares(members)].entries()) {
    const bar = '#'.repeat(Math.round(share * FULL_BAR))
    write(top + i, 4 * RADIUS + 6, `${nameOf(address)} ${bar} ${(100 * share).toFixed(0)} %`)
  }
  return lines.join('\n')
}
