/** Implements `murmur doctor`. */
import type { CommandContext } from '../../../cli/command-context.ts'
import { CommandFailure, usageError } from '../../../cli/failure.ts'
import { fetchAndPrint } from '../../../cli/queries/print-response.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import { formatDoctorReport } from '../../common/cli/findings-layout.ts'

export interface DoctorOptions extends QueryOptions {
  readonly exitCode?: true
  readonly report?: string
  readonly since?: string
}

/**
 * Prints the doctor's findings, and writes the report if one is requested.
 *
 * @throws {CommandFailure} without a message, if --exit-code is set and the cluster is not `well`
 */
export async function runDoctor(options: DoctorOptions, context: CommandContext): Promise<void> {
  const { report, since } = options
  if (report === undefined && since !== undefined) throw usageError('--since needs --report FILE.')
  if (report === '') throw usageError('--report is empty. Name the file to write.')
  const diagnose = () => fetchAndPrint('GET /v1/doctor', {}, options, context, formatDoctorReport)
  const { well: isHealthy } = await (report === undefined
    ? diagnose()
    : (await import('./write-report.ts')).writeReport({ ...options, report }, diagnose, context))
  if (options.exitCode === true && !isHealthy) throw new CommandFailure('')
}
