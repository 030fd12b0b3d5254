/** Diagnoses a fault from the nodes' counters: processes first, then clocks, then links. */
import type { Report } from '../given/counters.ts'

export type Cause =
  | 'exited'
  | 'host-down'
  | 'crash-loop'
  | 'pauses'
  /** The node's clock runs too fast or too slow. */
  | 'clock-drift'
  | 'inbound-blocked'
  | 'outbound-blocked'
  | 'packet-loss'
  /** Two nodes cannot reach each other, but both reach all others. */
  | 'link-down'
  /** Reported with the nodes of the smaller side. */
  | 'partition'

export interface Diagnosis {
  readonly cause: Cause
  /** In the order of the reports. */
  readonly nodes: readonly string[]
}

interface Link {
  readonly from: string
  readonly to: string
  readonly sent: number
  readonly received: number
}

/** Returns undefined for a healthy cluster. */
// ANCHOR: doctor
export function diagnose(reports: readonly Report[]): Diagnosis | undefined {
  const findNode = (cause: Cause, is: (report: Report) => boolean): Diagnosis | undefined => {
    const faulty = reports.find(is)
    return faulty && { cause, nodes: [faulty.name] }
  }
  return (
    findNode('host-down', ({ answer }) => answer === 'silence') ??
    findNode('crash-loop', ({ starts }) => starts > 1) ??
    findNode('exited', ({ answer }) => answer === 'refused') ??
    findNode('clock-drift', ({ clock }) => Math.abs(clock - 1) > 0.1) ??
    findNode('pauses', ({ late }) => late > 500) ??
    diagnoseDeadLinks(reports) ??
    diagnosePacketLoss(reports)
  )
}

/** Pairs the sender's and the receiver's count for each directed link. */
function getLinks(reports: readonly Report[]): Link[] {
  return reports.flatMap(({ name: from, sent }) =>
    reports
      .filter(({ name }) => name !== from)
      .map(({ name: to, received }) => ({
        from,
        to,
        sent: sent.get(to) ?? 0,
        received: received.get(from) ?? 0,
      })),
  )
}

/** Classifies the links that delivered nothing by the endpoints that they share. */
function diagnoseDeadLinks(reports: readonly Report[]): Diagnosis | undefined {
  const dead = getLinks(reports).filter(({ sent, received }) => sent > 2 && received < sent / 10)
  const [first] = dead
  if (first === undefined) return undefined
  const { from, to } = first
  const senders = new Set(dead.map((link) => link.from))
  const receivers = new Set(dead.map((link) => link.to))
  if (receivers.size === 1 && senders.size > 1) return { cause: 'inbound-blocked', nodes: [to] }
  if (senders.size === 1 && receivers.size > 1) return { cause: 'outbound-blocked', nodes: [from] }
  if (senders.size === 2) return { cause: 'link-down', nodes: inOrder(reports, senders) }
  const farSide = new Set(dead.filter((link) => link.from === from).map((link) => link.to))
  const nearSide = new Set([...senders].filter((name) => !farSide.has(name)))
  return {
    cause: 'partition',
    nodes: inOrder(reports, nearSide.size < farSide.size ? nearSide : farSide),
  }
}

/** Finds a node whose links, taken together, lose more than 30 % of their messages. */
function diagnosePacketLoss(reports: readonly Report[]): Diagnosis | undefined {
  const links = getLinks(reports)
  for (const { name } of reports) {
    const own = links.filter(({ from, to }) => from === name || to === name)
    const sent = own.reduce((sum, link) => sum + link.sent, 0)
    const received = own.reduce((sum, link) => sum + link.received, 0)
    if (received < 0.7 * sent) return { cause: 'packet-loss', nodes: [name] }
  }
  return undefined
}

function inOrder(reports: readonly Report[], names: ReadonlySet<string>): string[] {
  return reports.map(({ name }) => name).filter((name) => names.has(name))
}
// ANCHOR_END: doctor
