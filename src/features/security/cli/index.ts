/** The commands for gossip encryption keys, API tokens and join tokens. */
import type { FeatureCommands } from '../../../cli/feature-commands.js'
import { addAccessCommand } from './access-command.js'
import { addJoinTokenCommand } from './join-token-command.js'
import { addKeyCommand } from './key-command.js'

export const commands: FeatureCommands = {
  groups: { Security: [addKeyCommand, addAccessCommand, addJoinTokenCommand] },
}
