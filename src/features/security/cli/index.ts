/** The commands for gossip encryption keys, API tokens and join tokens. */
import type { FeatureCommands } from '../../../cli/feature-commands.ts'
import { addAccessCommand } from './access-command.ts'
import { addJoinTokenCommand } from './join-token-command.ts'
import { addKeyCommand } from './key-command.ts'

export const commands: FeatureCommands = {
  groups: { Security: [addKeyCommand, addAccessCommand, addJoinTokenCommand] },
}
