/** Words the entries of a run's record for a reader. */
import { assertNever } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { escapeText } from '../../../src/base/text/escape-text.ts'
import type { Disturbance } from '../../../simulations/engine/disturbance.ts'
import { FAULT_FREE_LINK, type Link } from '../../../simulations/engine/links.ts'
import { ringFrom } from '../given/agreed.ts'
import type { Cluster } from '../given/cluster.ts'
import type { NodeEvent } from '../given/node.ts'
import type { Entry } from '../given/record.ts'
import { getFate, getMessage, isMessageEntry, type MessageEntry } from './rows.ts'

export function formatSeconds(time: Millis): string {
  return `${(time / 1000).toFixed(3)} s`
}

/** Replaces each address of a node, also a URL-encoded one, with its name. */
export function withNames(text: string, { names, addressOf }: Cluster): string {
  return text.replace(/(?:\d+\.){3}\d+(?::|%3A)\d+/g, (found) => {
    const address = found.replace('%3A', ':')
    return names.find((name) => addressOf(name) === address) ?? found
  })
}

/** Returns an entry as one line. For a message, that is its text alone. */
export function describeEntry(entry: Entry, cluster: Cluster): string {
  if ('fault' in entry) {
    const { fault } = entry
    if (entry.kind === 'fault end') return `fault ends: ${describeFault(fault)}`
    return `fault: ${describeFault(fault)}${'span' in fault ? `, for ${formatSpan(fault.span)}` : ''}`
  }
  const toReadable = (text: string): string =>
    escapeText(withNames(text.split(' ').map(unpack).join(' '), cluster))
  if (isMessageEntry(entry)) return toReadable(getMessage(entry).text)
  if (entry.kind === 'command')
    return `${entry.node} is asked: ${toReadable(entry.words.join(' '))}`
  return `${entry.by} emits ${toReadable(describeEvent(entry.event))}`
}

/** Says what became of a message, unless it was simply delivered. */
export function describeFate(entry: MessageEntry, { record }: Cluster): string {
  const { at, arrivals } = getMessage(entry)
  const fate = getFate(record, entry)
  if (fate === 'delivered') return ''
  if (fate === 'lost') return ' (lost)'
  if (fate === 'underway') return ' (still underway at the end)'
  if (fate === 'delayed') return ` (delayed until ${formatSeconds(arrivals[0] ?? at)})`
  return ` (${fate}, sent at ${formatSeconds(at)})`
}

/** Returns undefined for a network without faults. */
export function describeNetwork(link: Link): string | undefined {
  const isSlow = link.delay !== FAULT_FREE_LINK.delay
  const text = describeLink({ ...link, delay: isSlow ? link.delay : undefined })
  return text === '' ? undefined : `fault: ${text}`
}

function describeLink(link: { [Key in keyof Link]?: Link[Key] | undefined }): string {
  const { delay, loss = 0, repeated = 0, late = 0, lateMax = FAULT_FREE_LINK.lateMax } = link
  const habits = [
    delay?.kind === 'uniform' && `takes ${[...new Set([delay.from, delay.to])].join(' to ')} ms`,
    loss > 0 && `loses ${formatShare(loss)} of messages`,
    repeated > 0 && `duplicates ${formatShare(repeated)}${loss > 0 ? '' : ' of messages'}`,
    late > 0 && `delays ${formatShare(late)} by up to ${formatSpan(lateMax)}`,
  ].filter((habit) => habit !== false)
  return habits.length === 0 ? '' : `the network ${habits.join(', ')}`
}

function describeFault(fault: Disturbance): string {
  if (fault.kind === 'link') return describeLink(fault.link)
  if (fault.kind === 'partition') {
    const [first, ...others] = fault.sides.map(listNodes)
    return `a partition separates ${first} from ${others.join(' and ') || 'the others'}`
  }
  if ('from' in fault) {
    const messages = `messages from ${listNodes(fault.from)} to ${listNodes(fault.to)}`
    if (fault.kind === 'lag') return `${messages} take ${formatSpan(fault.by)} longer`
    return `${messages} are lost${fault.kind === 'cut' ? '' : ' at times'}`
  }
  const nodes = listNodes(fault.nodes)
  switch (fault.kind) {
    case 'crash':
    case 'start':
    case 'intermittent stall':
    case 'cpu contention':
    case 'readdress':
    case 'duplicate':
      return `${fault.kind} of ${nodes}`
    case 'outage':
      return `power loss of ${nodes}`
    case 'restart':
      return `restart of ${nodes}, disk ${fault.disk}`
    case 'stall':
      return `pause of ${nodes}`
    case 'slow':
      return `each input takes ${formatSpan(fault.perInput)} on ${nodes}`
    case 'clock jump':
      return `the clock jumps by ${formatSpan(fault.jump)} on ${nodes}`
    case 'drift':
      return `the clock runs at ${formatShare(fault.rate)} on ${nodes}`
    case 'disk':
      return `the disk ${fault.storing} on ${nodes}`
    case 'slow disk':
      return `a disk write takes up to ${formatSpan(fault.maxLatency)} on ${nodes}`
    case 'lossy': {
      const way = { in: 'to', out: 'from', both: 'from and to' }[fault.way]
      return `${formatShare(fault.share)} of messages ${way} ${nodes} are lost`
    }
    default:
      return assertNever(fault)
  }
}

/** Returns the event's kind and then its values, as the line `tell` of an external program has them. */
function describeEvent(event: NodeEvent): string {
  if (event.kind === 'ring' && event.members.startsWith('{')) return event.members
  const { kind, ...values } = event
  return [kind, ...Object.values(values)].join(' ')
}

/** Shortens a word that the course's own helpers have encoded: a ring, a row or a list of rows. */
function unpack(word: string): string {
  try {
    if (word.startsWith('{"epoch":')) {
      const { epoch, members, stage } = ringFrom(word)
      const names = members.map(({ name }) => name).join(',')
      return `ring(epoch ${epoch}: ${names}${stage === 'settled' ? '' : `, stage ${stage}`})`
    }
    return /^%(7B|5B)/.test(word) ? decodeURIComponent(word).replace(/"(\w+)":/g, '$1:') : word
  } catch {
    // It only looks like one of these.
    return word
  }
}

/** Writes a run of more than three consecutive nodes as `n1–n10`. */
export function listNodes(names: readonly string[]): string {
  const runs: string[][] = []
  for (const name of names.toSorted(compareNames)) {
    const run = runs.at(-1)
    if (run?.at(-1) === `n${Number(name.slice(1)) - 1}`) run.push(name)
    else runs.push([name])
  }
  return runs.map((run) => (run.length > 3 ? `${run[0]}–${run.at(-1)}` : run.join(','))).join(',')
}

export function compareNames(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true })
}

function formatSpan(span: Millis): string {
  return span < 1000 ? `${Math.round(span)} ms` : `${Number((span / 1000).toFixed(1))} s`
}

function formatShare(share: number): string {
  return `${Math.round(100 * share)} %`
}
