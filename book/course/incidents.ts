/**
 * `npm run mine -- incidents`, the worked example of chapter 34. The book's nodes record their
 * verdicts during two faults, and the reference's merge turns those into incidents.
 */
import type { Millis } from '../../src/base/machine.ts'
import type { RecordedEntry } from '../../src/features/history/core/entry.ts'
import { mergeHistories } from '../../src/features/history/core/merge.ts'
import type { AgentHistory } from '../../src/features/history/core/observation.ts'
import type { Cluster } from './given/cluster.ts'
import { SEED } from './report.ts'
import { solution } from './subjects.ts'

/** A node whose timer is this late has stalled. */
const STALL_MS = 1000

// ANCHOR: incidents
export async function runExample() {
  const { cluster } = await solution(18)
  const nodes = cluster(5, SEED)
  const stalls = runFor(nodes, 10_000)
  nodes.fault({ kind: 'partition', sides: [['n3']], span: 20_000 })
  stalls.push(...runFor(nodes, 50_000))
  nodes.fault({ kind: 'stall', nodes: ['n5'], span: 20_000 })
  stalls.push(...runFor(nodes, 40_000))

  const histories = nodes.names.map((name) => collectHistory(nodes, name, stalls))
  const { incidents } = mergeHistories(histories)
  return { histories, incidents }
}
// ANCHOR_END: incidents

export async function explainIncidents(): Promise<string[]> {
  const { histories, incidents } = await runExample()
  return [
    'What each node recorded:',
    ...histories.flatMap(describeHistory),
    '',
    'The incidents:',
    ...incidents.map(({ start, end, text }) => `  ${formatPeriod(start, end)}  ${text}`),
  ]
}

/** Returns the stalls that the nodes noticed meanwhile, by their late timers. */
function runFor(nodes: Cluster, span: Millis): RecordedEntry[] {
  return Array.from({ length: span / 100 }).flatMap(() => {
    nodes.run(100)
    return nodes
      .reports()
      .filter(({ late }) => late >= STALL_MS)
      .map(({ name, late }) => ({ ...createEntry(nodes.now, 'node.stalled', name), millis: late }))
  })
}

function collectHistory(nodes: Cluster, name: string, stalls: RecordedEntry[]): AgentHistory {
  const verdicts = nodes.told.flatMap(({ at, by, event }) => {
    if (by !== name || !('peer' in event)) return []
    const peer = nodes.names.find((each) => nodes.addressOf(each) === event.peer) ?? event.peer
    return [createEntry(at, `member.${event.kind}`, peer)]
  })
  const entries = [...verdicts, ...stalls.filter((stall) => stall.name === name)]
  return { name, hostId: name, entries }
}

/** The course's nodes have no host IDs, so their names serve. */
function createEntry(time: Millis, event: string, name: string): RecordedEntry {
  const detail = event === 'member.down' ? 'silence' : ''
  return { time, event, hostId: name, name, detail, millis: 0, mentions: [] }
}

function describeHistory({ name: observer, entries }: AgentHistory): string[] {
  const lines = entries.flatMap(({ time, event, name, millis }, i) => {
    if (event === 'node.stalled') return [`${formatPeriod(time - millis, time)}  I stalled`]
    if (event !== 'member.down') return []
    const up = entries.slice(i).find((each) => each.event === 'member.up' && each.name === name)
    return [`${formatPeriod(time, up?.time ?? Infinity)}  ${name} is down`]
  })
  return lines.map((line, i) => `  ${(i === 0 ? `${observer}:` : '').padEnd(4)}${line}`)
}

function formatPeriod(start: Millis, end: Millis): string {
  return `${(start / 1000).toFixed(0)} to ${(end / 1000).toFixed(0)} s`
}
