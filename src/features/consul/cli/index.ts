/** Declares `murmur explain database`. */
import type { FeatureCommands } from '../../../cli/feature-commands.ts'

const load = () => import('./explain-database.ts')

export const commands: FeatureCommands = {
  explainSubject: {
    kind: 'database',
    explain: async (...args) => (await load()).explainDatabase(...args),
    explainAll: async (...args) => (await load()).explainDatabases(...args),
  },
}
