/** The commands for distributed locks. */
import type { FeatureCommands } from '../../../cli/feature-commands.js'
import { addLockCommands } from './lock-commands.js'

export const commands: FeatureCommands = {
  groups: { Locks: [addLockCommands] },
  explainSubject: {
    kind: 'lock',
    explain: async (...args) => (await import('./list.js')).explainLock(...args),
  },
}
