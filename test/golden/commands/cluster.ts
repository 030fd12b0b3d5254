/** Starts nodes as an already converged cluster. Example: `cluster a b c`. */
import type { Command } from '../command.ts'

export const cluster: Command = {
  name: 'cluster',
  usage: 'cluster NODE...',
  description: 'starts nodes as a converged cluster',
  run(scene, labels) {
    scene.world.settle(labels.map((label) => scene.add(label)))
    scene.takeOutput()
    const last = labels.at(-1) ?? ''
    const all = labels.length > 1 ? `${labels.slice(0, -1).join(', ')} and ${last} know` : last
    return [`${all} ${labels.length > 1 ? 'each other' : 'knows itself'} at ${scene.time}`]
  },
}
