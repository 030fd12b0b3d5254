/**
 * Turns an agent's responses into the parts of a report. The API withholds private texts by caller,
 * and gives them to root. A report is for other readers, so these functions withhold them always.
 */
import { withholdFinding } from '../../../agent/api/private-texts.ts'
import { parseSettings } from '../../../agent/configuration/uniform-settings.ts'
import { SETTINGS_METADATA_KEY } from '../../../base/metadata-keys.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { formatCount } from '../../../base/text/quantity.ts'
import type { ValidatedResponse } from '../../../cli/client/api.ts'
import { tokenToTurn } from '../../../cli/layout/range-arcs.ts'
import type { ConfigResponse, DoctorResponse } from '../../../client/api/change-schemas.ts'
import type { NodeResponse } from '../../../client/api/response-schemas.ts'
import { isCustomSetting } from '../../../cluster/cluster-settings.ts'
import { FINDINGS } from '../../../reports/finding.ts'
import type {
  ReportedClusterSettings,
  ReportedDiagnosis,
  ReportedGossipedSettings,
  ReportedMember,
  ReportedRing,
} from '../../common/cli/cluster-report.ts'
import { listProblems } from '../../common/cli/findings-layout.ts'
import { createHeadline, formatTolerance } from '../../common/cli/headline.ts'
import { sortBySeverity, type IncidentList } from '../../common/cli/incident-list.ts'
import { summarizeImpact } from '../../common/core/diagnosis/impact.ts'

type ReceivedFinding = DoctorResponse['findings'][number]

export function toDiagnosis(whole: DoctorResponse): ReportedDiagnosis {
  const doctor = { ...whole, findings: whole.findings.map(toPublicFinding) }
  const { cause, isCritical, code } = createHeadline(doctor, { moves: [] })
  const isInHeadline = ({ causes }: { readonly causes: readonly ReceivedFinding[] }): number =>
    Number(causes.some((finding) => finding.code === code))
  const problems = listProblems(doctor.findings).sort((a, b) => isInHeadline(b) - isInHeadline(a))
  // The impact of a lesser problem makes no sense without its cause, which the summary omits.
  const summarized = doctor.findings.filter(
    (each) => each.grave || each.code === code || each.code.startsWith('ranges.'),
  )
  return {
    tone: isCritical ? 'bad' : code === '' && doctor.unknown === undefined ? 'ok' : 'warn',
    headline: cause,
    impact: summarizeImpact(summarized),
    tolerance: formatTolerance(doctor),
    problems: problems.map((problem) => ({
      findings: problem.causes.map(({ code, grave, what }) => ({ code, grave, what })),
      impact: problem.impact,
      steps:
        problem.steps.length === 0 && problem.next !== ''
          ? [{ says: problem.next }]
          : problem.steps.map(({ says, saysParts, argv }) => ({ says, saysParts, argv })),
      code: problem.code,
    })),
  }
}

/** A system's error code, such as ENOSPC, which quotes nothing. */
const ERROR_CODE = /^E[A-Z]+$/

/**
 * The message of an error may quote a row, or a line of a file with keys. A finding that was gossiped
 * without its evidence may hold such a message too, and so may the reason for blocked streaming.
 */
function toPublicFinding(finding: ReceivedFinding): ReceivedFinding {
  const { code, node, evidence = {} } = finding
  const error = 'error' in evidence ? evidence.error : undefined
  const mayQuote =
    typeof error === 'string'
      ? !ERROR_CODE.test(error)
      : code === 'copy.waits' || (node !== undefined && Object.keys(evidence).length === 0)
  if (!mayQuote) return { ...finding, ...withholdFinding(finding) }
  const subject = node === undefined ? '' : `${node}: `
  return { ...finding, what: `${subject}${FINDINGS[code] ?? code} (details withheld)` }
}

export function toMembers(nodes: readonly NodeResponse[]): ReportedMember[] {
  return nodes
    .map((node) => {
      const { hostId, name, address, dc, rack, liveness, unknown, state, standby } = node
      return {
        ...{ hostId, name, address, dc, rack, liveness, unknown, state, standby },
        version: node.build?.version ?? null,
        ownership: node.ownership ?? null,
        fairShare: node.fairShare ?? null,
      }
    })
    .sort((a, b) => compareNatural(a.name, b.name))
}

/** Finer than a pixel of the picture, and bounds the file whatever the number of tokens. */
const RING_STEPS = 5000

export function toRing(ring: ValidatedResponse<'GET /v1/ring'>['data']): ReportedRing {
  const owners = ring.nodes.filter(
    ({ state }) => state !== 'left' && (ring.epoch === null || state !== 'joining'),
  )
  const ends = owners
    .flatMap(({ tokens }, owner) => tokens.map((token) => ({ turn: tokenToTurn(token), owner })))
    .sort((a, b) => a.turn - b.turn)
  const ownerByStep = new Map<number, number>()
  for (const { turn, owner } of ends) ownerByStep.getOrInsert(Math.round(turn * RING_STEPS), owner)
  return {
    epoch: ring.epoch,
    rangeCount: ends.length,
    rebalanceThreshold: ring.rebalanceThreshold ?? null,
    owners: owners.map(({ hostId }) => hostId),
    arcs: [...ownerByStep].map(([step, owner]) => [step / RING_STEPS, owner]),
  }
}

export function toClusterSettings(config: ConfigResponse): ReportedClusterSettings {
  const { settings, withheld = [] } = config
  return {
    changed: settings
      .filter((each) => !isCustomSetting(each.name) && each.value !== each.default)
      .map((each) => ({
        name: each.name,
        value: String(each.value),
        default: String(each.default),
      })),
    withheld: [...withheld, ...settings.map(({ name }) => name).filter(isCustomSetting)],
  }
}

export function toGossipedSettings({
  members,
}: ValidatedResponse<'GET /v1/gossip'>['data']): ReportedGossipedSettings {
  const read = members
    .filter(({ gone }) => !gone)
    .sort((a, b) => compareNatural(a.name, b.name))
    .map(({ name, facts }) => {
      const entry = facts.find(({ key }) => key === SETTINGS_METADATA_KEY)
      return { node: name, settings: entry && parseSettings(entry.text ?? '') }
    })
  const changed = new Map<string, { name: string; value: string; nodes: string[] }>()
  for (const { node, settings } of read)
    for (const [name, value] of Object.entries(settings?.changed ?? {}))
      changed
        .getOrInsert(`${name}=${value}`, { name, value: String(value), nodes: [] })
        .nodes.push(node)
  return {
    changed: [...changed.values()].sort((a, b) => compareNatural(a.name, b.name)),
    unknown: read.filter(({ settings }) => settings === undefined).map(({ node }) => node),
  }
}

/** With the other parts of 1,000 members, the file then stays below 2 MB. */
const MAX_INCIDENT_BYTES = 1_200_000

/** Leaves out the least serious incidents of a list that is too long, and says so. */
export function limitIncidents(list: IncidentList): IncidentList {
  let bytes = 0
  const kept = new Set(
    sortBySeverity(list.incidents).filter(
      (incident) => (bytes += Buffer.byteLength(JSON.stringify(incident))) <= MAX_INCIDENT_BYTES,
    ),
  )
  if (kept.size === list.incidents.length) return list
  const omitted = formatCount(list.incidents.length - kept.size, 'less serious incident')
  return {
    ...list,
    incidents: list.incidents.filter((incident) => kept.has(incident)),
    gaps: [...list.gaps, `Too long: this file lacks ${omitted}. A narrower range has them.`],
  }
}
