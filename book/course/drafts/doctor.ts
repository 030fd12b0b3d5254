/** The versions of `doctor.ts` that chapter 34 has the reader write and then repair. */
import type { Report } from '../given/counters.ts'
import type * as solution from '../solution/doctor.ts'

type Diagnose = typeof solution.diagnose

export const blameUnheardNode: Diagnose = (reports) => {
  const unheard = reports.find(({ name }) =>
    reports.every((other) => other.name === name || !other.received.has(name)),
  )
  return unheard && { cause: 'host-down', nodes: [unheard.name] }
}

export const blameFirstDeadLink: Diagnose = (reports) => {
  const link = findLink(reports, 0.1)
  return link && { cause: 'link-down', nodes: link.sort() }
}

export function blameFirstLossyLink(diagnose: Diagnose): Diagnose {
  return (reports) => {
    if (findLink(reports, 0.1) !== undefined) return diagnose(reports)
    const link = findLink(reports, 0.7)
    return link && { cause: 'packet-loss', nodes: [link[0]] }
  }
}

/** Hides everything from a diagnosis but the counts of messages. */
export function withLinksOnly(diagnose: Diagnose): Diagnose {
  return (reports) =>
    diagnose(reports.map((each) => ({ ...each, answer: 'counters', starts: 0, clock: 1, late: 0 })))
}

/** Finds the first link that has delivered less than this fraction of its messages. */
function findLink(
  reports: readonly Report[],
  fraction: number,
): [from: string, to: string] | undefined {
  for (const from of reports)
    for (const to of reports) {
      const sent = from.sent.get(to.name) ?? 0
      const received = to.received.get(from.name) ?? 0
      if (from !== to && sent > 2 && received < fraction * sent) return [from.name, to.name]
    }
  return undefined
}
