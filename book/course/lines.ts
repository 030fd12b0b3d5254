/** `npm run mine -- lines`: what the lines of the shipped program are for, counted now. */
import { readdirSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

const SOURCES = fileURLToPath(new URL('../../src/', import.meta.url))

/** By the beginning of the path; the first that fits counts. */
const PURPOSES = [
  ['gossip/', 'who is there, and who is up (chapters 14, 17 to 20)'],
  ['ring/', 'who keeps which key (21, 22)'],
  ['features/kv/core/contract/', 'contracts that others can run (13)'],
  ['features/kv/', 'rows, quorums, fences and repair (25, 26, 28)'],
  ['cluster/reports/', 'telling an operator what is wrong (34)'],
  ['cluster/', 'one next ring, and how to get there (15, 23, 24, 27)'],
  ['agent/api/', 'answering clients and operators over HTTP (32, 33)'],
  ['features/recording/', 'recording what happened, to replay it'],
  ['agent/', 'sockets, disks and settings of a real process (30)'],
  ['features/', 'optional features: locks, services, security, the dashboard'],
  ['cli/', 'the command line'],
  ['', 'tools that all of it uses (12)'],
] as const

/** The most first, and the sum at the end. */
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
  return [...sorted, ['in all', all] as const].map(
    ([purpose, lines]) => `${String(lines).padStart(7)}  ${purpose}`,
  )
}
