/** Implements `murmur convergence`. */
import { setTimeout as sleep } from 'node:timers/promises'
import { escapeDeep } from '../../../base/text/escape-text.ts'
import { callAgent } from '../../../cli/client/api.ts'
import { resolveTargetUrl } from '../../../cli/client/target.ts'
import { printLine, type CommandContext } from '../../../cli/command-context.ts'
import { CommandFailure } from '../../../cli/failure.ts'
import { printResult } from '../../../cli/queries/print-response.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import {
  DEFAULT_PROBE_SECONDS,
  type ConvergenceResponse,
} from '../../../client/api/history-schemas.ts'
import { formatConvergence, formatProbeLine } from './convergence-layout.ts'

/** The agent's last survey of the members may end this long after the timeout. */
const SURVEY_SECONDS = 40
/** While the rounds for one probe still run, the next would wait for a round, and not start one. */
const REST_MS = 2000

export interface ConvergenceOptions extends QueryOptions {
  readonly count?: number
  readonly timeout?: number
  readonly report?: string
}

/** @throws {CommandFailure} without a message, if a member is unreached or differs */
export async function measureConvergence(
  options: ConvergenceOptions,
  context: CommandContext,
): Promise<void> {
  const { count = 1, timeout: seconds = DEFAULT_PROBE_SECONDS, json } = options
  const url = resolveTargetUrl(options.api, context)
  const { api, report } = options
  if (report !== undefined) {
    const { prepareOutputFiles } = await import('../../../../simulations/command/output-files.ts')
    await prepareOutputFiles({ report }, context)
  }
  const timeoutMs = (seconds + SURVEY_SECONDS) * 1000
  const probes: ConvergenceResponse[] = []
  while (probes.length < count) {
    if (probes.length > 0) await sleep(REST_MS)
    const probe = await callAgent(url, 'POST /v1/convergence', { seconds }, { timeoutMs })
    probes.push(probe)
    if (count > 1 && !json)
      printLine(context.out, `Probe ${probes.length}: ${formatProbeLine(escapeDeep(probe))}`)
  }
  const hasFailed = probes.some(({ converged }) => converged === false)
  const converged = probes.every((probe) => probe.converged === null) ? null : !hasFailed
  const lines = [...(count > 1 ? [''] : []), ...formatConvergence(escapeDeep(probes))]
  printResult({ converged, probes }, lines, options, context)
  if (report !== undefined) {
    const { writeConvergenceReport } =
      await import('../../../../simulations/command/cluster/convergence-report.ts')
    await writeConvergenceReport(probes, { api, report }, context)
  }
  if (hasFailed) throw new CommandFailure('')
}
