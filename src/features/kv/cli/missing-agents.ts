/** Names the agents that a report of all agents' requests leaves out. */
import { toSentence } from '../../../base/text/sentence.ts'
import type { TopKeysResponse } from '../../../client/api/row-schemas.ts'

export function formatMissingAgents(missing: TopKeysResponse['missing']): string[] {
  return missing.map(({ name, why }) =>
    toSentence(`Requests through ${name} are not counted: ${why}`),
  )
}
