/** The commands of the key-value store. */
import type { FeatureCommands } from '../../../cli/feature-commands.ts'
import { addContractCommand } from './contract-command.ts'
import { addKvCommand } from './kv-command.ts'
import { addRepairCommands } from './repair-command.ts'
import { addSnapshotCommand } from './snapshot-command.ts'

export const commands: FeatureCommands = {
  groups: {
    'Inspect and operate': [addRepairCommands],
    'Key-value store': [addKvCommand, addSnapshotCommand, addContractCommand],
  },
}
