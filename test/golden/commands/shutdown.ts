/** Script commands that shut a node down gracefully. Examples: `leave c`, `drain c`. */
import type { Command } from '../command.ts'

function createNodeCommand(kind: 'leave' | 'drain' | 'rejoin', description: string): Command {
  return {
    name: kind,
    usage: `${kind} NODE`,
    description,
    run(scene, labels) {
      for (const label of labels) scene.world.sendCommand(scene.host(label), { kind })
      return scene.takeOutput()
    },
  }
}

export const leave = createNodeCommand('leave', 'the node announces that it leaves, and exits')
export const drain = createNodeCommand(
  'drain',
  'the node announces a shutdown without leaving, and exits',
)
