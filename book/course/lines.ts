/** `npm run mine -- lines`: counts the lines of the reference implementation by purpose. */
import { readdirSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

const SOURCES = fileURLToPath(new URL('../../src/', import.meta.url))

/** Path prefixes. The first match applies. */
const PURPOSES = [
  ['gossip/', 'membership and failure detection (chapters 14, 17 to 20)'],
  ['ring/', 'consistent hashing and token allocation (21, 22)'],
  ['features/kv/', 'quorum reads and writes, streaming and repair (13, 25, 26, 28)'],
  ['locks/', 'leases and fencing tokens (29, 29.1)'],
  ['features/locks/', 'leases and fencing tokens (29, 29.1)'],
  ['reports/', 'status and diagnosis (34)'],
  ['features/doctor/', 'status and diagnosis (34)'],
  ['stops/', 'safe stops (30.1)'],
  ['node/', 'the node that combines the protocols (12)'],
  ['cluster/', 'consensus on the ring, and topology changes (15, 23, 24, 27)'],
  ['operations/', "the decision on an operator's request (32)"],
  ['features/history/', 'status and diagnosis (34)'],
  ['agent/api/', 'the HTTP API (32, 33)'],
  ['agent/', 'sockets, disks and configuration (30)'],
  ['cli/', 'the command line'],
  ['features/', 'other features, such as service discovery and the dashboard'],
  ['', 'shared utilities and the client library (12)'],
] as const

/** Returns the counts in descending order, followed by the total. */
export function linesByPurpose(): string[] {
  const sums = new Map<string, number>()
  for (const name of readdirSync(SOURCES, { recursive: true, encoding: 'utf8' })) {
    if (!name.endsWith('.ts')) continue
    const path = name.split(sep).join('/')
    const purpose = PURPOSES.find(([beginning]) => path.startsWith(beginning))?.[1] ?? ''
    const lines = readFileSync(join(SOURCES, name), 'utf8').split('\n').length - 1
    sums.set(purpose, (sums.get(purpose) ?? 0) + lines)
  }
  const all = [...sums.values()].reduce((sum, lines) => sum + lines, 0)
  const sorted = [...sums].sort(([, a], [, b]) => b - a)
  return [...sorted, ['total', all] as const].map(
    ([purpose, lines]) => `${String(lines).padStart(7)}  ${purpose}`,
  )
}
