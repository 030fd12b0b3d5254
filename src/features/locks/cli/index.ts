/** The commands for distributed locks. */
import type { FeatureCommands } from '../../../cli/feature-commands.ts'
import { addLockCommands } from './lock-commands.ts'

export const commands: FeatureCommands = {
  groups: { Locks: [addLockCommands] },
  explainSubject: {
    kind: 'lock',
    explain: async (...args) => (await import('./list.ts')).explainLock(...args),
  },
}
