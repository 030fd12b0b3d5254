/** Implements `murmur doctor`. */
import type { CommandContext } from '../../../cli/command-context.ts'
import { CommandFailure } from '../../../cli/failure.ts'
import { fetchAndPrint } from '../../../cli/queries/print-response.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import { formatDoctorReport } from '../../common/cli/findings-layout.ts'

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
