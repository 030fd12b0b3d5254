/** Implements `murmur doctor --report`: reads the cluster through one agent, and writes one page. */
import { resolve } from 'node:path'
import { errorMessage } from '../../../base/text/error-details.ts'
import { redactDeep } from '../../../base/text/secrets.ts'
import { callAgent } from '../../../cli/client/api.ts'
import { resolveTargetUrl } from '../../../cli/client/target.ts'
import type { CommandContext } from '../../../cli/command-context.ts'
import { AgentUnreachable, CommandFailure } from '../../../cli/failure.ts'
import { fetchClusterSettings } from '../../../cli/queries/fetch-cluster-settings.ts'
import { fetchHistory } from '../../../cli/queries/fetch-history.ts'
import { writeFileAtomically } from '../../../cli/text-files.ts'
import { resolveTimeRange } from '../../../cli/time-range.ts'
import type { DoctorResponse } from '../../../client/api/change-schemas.ts'
import { readBuiltPage } from '../../common/agent/built-pages.ts'
import { REPORT_PLACEHOLDER, type ClusterReport } from '../../common/cli/cluster-report.ts'
import { toIncidentList } from '../../common/cli/incident-list.ts'
import {
  limitIncidents,
  toClusterSettings,
  toDiagnosis,
  toGossipedSettings,
  toMembers,
  toRing,
} from './report-parts.ts'

/** Long enough for last night. */
const DEFAULT_SINCE = '24h'

interface ReportRequest {
  readonly api?: string | undefined
  readonly since?: string | undefined
  readonly report: string
}

/**
 * Writes the page with whatever could be read. If that is nothing, an earlier file stays.
 * @param diagnose fetches and prints the findings
 * @throws {CommandFailure} if the findings cannot be read, or the file cannot be written
 */
export async function writeReport(
  request: ReportRequest,
  diagnose: () => Promise<DoctorResponse>,
  context: CommandContext,
): Promise<DoctorResponse> {
  // Wrong usage fails here, and is no gap in the report.
  resolveTimeRange(request, context.wallTime())
  const url = resolveTargetUrl(request.api, context)
  const diagnosis = diagnose()
  const report = await collectReport(url, request, diagnosis, context)
  if (report === undefined) return diagnosis
  const page = await readBuiltPage('doctor-report')
  if (page === undefined)
    throw new CommandFailure('This build lacks the page of the report. Run `npm run build`.')
  // No text can then close the element that holds the JSON, or open a comment in it.
  const json = JSON.stringify(redactDeep(report)).replaceAll('<', '\\u003c')
  const html = page.toString().replace(REPORT_PLACEHOLDER, () => json)
  await writeFileAtomically(resolve(context.cwd, request.report), html).catch((error: unknown) => {
    throw new CommandFailure(`Cannot write ${request.report} (${errorMessage(error)}).`)
  })
  const parts = report.unread.map(({ part }) => part)
  const lacking = parts.length === 0 ? '' : ` It lacks ${parts.join(', ')}, and says why.`
  context.err.write(`Wrote ${request.report}.${lacking}\n`)
  return diagnosis
}

async function collectReport(
  url: string,
  { api, since = DEFAULT_SINCE }: ReportRequest,
  diagnosis: Promise<DoctorResponse>,
  context: CommandContext,
): Promise<ClusterReport | undefined> {
  const time = new Date(context.wallTime()).toISOString()
  const unread: { part: string; why: string }[] = []
  const read = <T>(part: string, response: Promise<T>): Promise<T | null> =>
    response.catch((error: unknown) => {
      if (!(error instanceof CommandFailure)) throw error
      unread.push({ part, why: describeFailure(error) })
      return null
    })
  const responses = await Promise.all([
    read('the findings', diagnosis),
    read("the agent's name", callAgent(url, 'GET /v1/info', {})),
    read('the members', callAgent(url, 'GET /v1/status', {})),
    read('the ring', callAgent(url, 'GET /v1/ring', {})),
    read('the cluster-wide settings', fetchClusterSettings(url)),
    read('the gossiped settings', callAgent(url, 'GET /v1/gossip', {})),
    read('the incidents', fetchHistory({ api, since }, context)),
  ])
  if (responses.every((response) => response === null)) return undefined
  const [doctor, info, status, ring, config, gossip, history] = responses
  return {
    time,
    cluster: status?.cluster ?? ring?.cluster ?? null,
    agent: info?.name ?? null,
    unread,
    diagnosis: doctor && toDiagnosis(doctor),
    history: history && limitIncidents(toIncidentList(history.data)),
    members: status && toMembers(status.nodes),
    ring: ring && toRing(ring),
    clusterSettings: config && toClusterSettings(config),
    gossipedSettings: gossip && toGossipedSettings(gossip),
  }
}

/** Omits the message, which may quote `--api` with its credentials, or a proxy's response. */
function describeFailure(failure: CommandFailure): string {
  if (failure instanceof AgentUnreachable) return 'the connection to the agent failed'
  if (failure.code === 'agent.silent') return 'the agent did not respond in time'
  return failure.code === '' ? 'the request failed' : `the request failed with ${failure.code}`
}
