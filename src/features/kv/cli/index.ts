/** The commands of the key-value store. */
import type { FeatureCommands } from '../../../cli/feature-commands.js'
import { addContractCommand } from './contract-command.js'
import { addKvCommand } from './kv-command.js'
import { addRepairCommands } from './repair-command.js'
import { addSnapshotCommand } from './snapshot-command.js'

export const commands: FeatureCommands = {
  groups: {
    'Inspect and operate': [addRepairCommands],
    'Key-value store': [addKvCommand, addSnapshotCommand, addContractCommand],
  },
}
