/** Diagnoses a fault from the nodes' counters: processes first, then clocks, then links. */
import type { Report } from '../given/counters.js'

export type Cause =
  /** The process has exited; its host is down; it is in a crash loop; it pauses. */
  | 'ended'
  | 'off'
  | 'restarts'
  | 'stalls'
  /** Its clock runs too fast or too slow. */
  | 'clock'
  /** Its inbound traffic is blocked; its outbound traffic is blocked; it loses packets. */
  | 'deaf'
  | 'mute'
  | 'lossy'
  /** The link between two nodes is down; a partition, reported by its smaller side. */
  | 'wire'
  | 'parted'

export interface Diagnosis {
  readonly cause: Cause
  /** In the order of the reports. */
  readonly nodes: readonly string[]
}

interface Link {
  readonly from: string
  readonly to: string
  readonly sent: number
  readonly heard: number
}

/** Returns undefined for a healthy cluster. */
// ANCHOR: doctor
export function diagnose(reports: readonly Report[]): Diagnosis | undefined {
  const findNode = (cause: Cause, is: (report: Report) => boolean): Diagnosis | undefined => {
    const faulty = reports.find(is)
    return faulty && { cause, nodes: [faulty.name] }
  }
  return (
    findNode('off', ({ answer }) => answer === 'silence') ??
    findNode('restarts', ({ starts }) => starts > 1) ??
    findNode('ended', ({ answer }) => answer === 'refused') ??
    findNode('clock', ({ clock }) => Math.abs(clock - 1) > 0.1) ??
    findNode('stalls', ({ late }) => late > 500) ??
    diagnoseDeadLinks(reports) ??
    diagnosePacketLoss(reports)
  )
}

/** Pairs the sender's and the receiver's count for each directed link. */
function getLinks(reports: readonly Report[]): Link[] {
  return reports.flatMap(({ name: from, sent }) =>
    reports
      .filter(({ name }) => name !== from)
      .map(({ name: to, heard }) => ({
        from,
        to,
        sent: sent.get(to) ?? 0,
        heard: heard.get(from) ?? 0,
      })),
  )
}

/** Classifies the links that delivered nothing by the endpoints that they share. */
function diagnoseDeadLinks(reports: readonly Report[]): Diagnosis | undefined {
  const dead = getLinks(reports).filter(({ sent, heard }) => sent > 2 && heard < sent / 10)
  const [first] = dead
  if (first === undefined) return undefined
  const { from, to } = first
  const senders = new Set(dead.map((link) => link.from))
  const receivers = new Set(dead.map((link) => link.to))
  if (receivers.size === 1 && senders.size > 1) return { cause: 'deaf', nodes: [to] }
  if (senders.size === 1 && receivers.size > 1) return { cause: 'mute', nodes: [from] }
  if (senders.size === 2) return { cause: 'wire', nodes: inOrder(reports, senders) }
  const farSide = new Set(dead.filter((link) => link.from === from).map((link) => link.to))
  const nearSide = new Set([...senders].filter((name) => !farSide.has(name)))
  return {
    cause: 'parted',
    nodes: inOrder(reports, nearSide.size < farSide.size ? nearSide : farSide),
  }
}

/** Finds a node whose links, taken together, lose more than 30 % of their messages. */
function diagnosePacketLoss(reports: readonly Report[]): Diagnosis | undefined {
  const links = getLinks(reports)
  for (const { name } of reports) {
    const own = links.filter(({ from, to }) => from === name || to === name)
    const sent = own.reduce((sum, link) => sum + link.sent, 0)
    const heard = own.reduce((sum, link) => sum + link.heard, 0)
    if (heard < 0.7 * sent) return { cause: 'lossy', nodes: [name] }
  }
  return undefined
}

function inOrder(reports: readonly Report[], names: ReadonlySet<string>): string[] {
  return reports.map(({ name }) => name).filter((name) => names.has(name))
}
// ANCHOR_END: doctor
