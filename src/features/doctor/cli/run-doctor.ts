/** Implements `murmur doctor`. */
import type { CommandContext } from '../../../cli/command-context.js'
import { CommandFailure } from '../../../cli/failure.js'
import { fetchAndPrint } from '../../../cli/queries/print-response.js'
import type { QueryOptions } from '../../../cli/query-options.js'
import { formatDoctorReport } from '../../common/cli/findings-layout.js'

/**
 * Prints the doctor's findings.
 *
 * @throws {CommandFailure} without a message, if --exit-code is set and the report is not `well`
 */
export async function runDoctor(
  options: QueryOptions & { readonly exitCode?: true },
  context: CommandContext,
): Promise<void> {
  const { well: isHealthy } = await fetchAndPrint(
    'GET /v1/doctor',
    {},
    options,
    context,
    formatDoctorReport,
  )
  if (options.exitCode === true && !isHealthy) throw new CommandFailure('')
}
