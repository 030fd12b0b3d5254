/** Implements `murmur explain database`, which shows the primaries that Patroni has elected. */
import { createColours, type CommandContext } from '../../../cli/command-context.ts'
import { fetchAndPrint } from '../../../cli/queries/print-response.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import { formatDatabaseHistory } from './database-layout.ts'

/** Prints the current primary of each database. */
export async function explainDatabases(
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  await fetchAndPrint('GET /v1/databases', {}, options, context, ({ databases }) =>
    databases.length === 0
      ? ['No Patroni database is registered. See docs/postgresql.md.']
      : databases.flatMap((report) =>
          formatDatabaseHistory(report, context.wallTime(), createColours(context)).slice(0, 1),
        ),
  )
}

/** Prints the current primary of one database and its past failovers. */
export async function explainDatabase(
  name: string,
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  await fetchAndPrint('GET /v1/databases/:name', { name }, options, context, (report) =>
    formatDatabaseHistory(report, context.wallTime(), createColours(context)),
  )
}
