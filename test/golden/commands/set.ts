/** Overrides a gossip setting. Must precede the first node. Example: `set indirectProbeTimeout 8000`. */
import { gossipSettings, createGossipSettings } from '../../../src/gossip/settings.ts'
import { requireArgument, type Command } from '../command.ts'

export const set: Command = {
  name: 'set',
  usage: 'set SETTING VALUE',
  description: 'overrides a setting on all nodes; must precede the first node',
  run(scene, [name, value]) {
    const key = requireArgument(name, 'a setting')
    if (!Object.hasOwn(gossipSettings, key)) throw new Error(`there is no setting ${name}`)
    scene.settings = {
      ...scene.settings,
      ...createGossipSettings('lan', { ...scene.settings, [key]: Number(value) }),
    }
    return []
  },
}
