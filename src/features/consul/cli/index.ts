/** Declares `murmur explain database`. */
import type { FeatureCommands } from '../../../cli/feature-commands.js'

const load = () => import('./explain-database.js')

export const commands: FeatureCommands = {
  explainSubject: {
    kind: 'database',
    explain: async (...args) => (await load()).explainDatabase(...args),
    explainAll: async (...args) => (await load()).explainDatabases(...args),
  },
}
