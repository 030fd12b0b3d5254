/** Script commands that shut a node down gracefully. Examples: `leave c`, `drain c`. */
import type { Command } from '../command.js'

function createNodeCommand(kind: 'leave' | 'drain' | 'rejoin', does: string): Command {
  return {
    name: kind,
    usage: `${kind} NODE`,
    does,
    run(scene, labels) {
      for (const label of labels) scene.world.tell(scene.host(label), { kind })
      return scene.takeOutput()
    },
  }
}

export const leave = createNodeCommand(
  'leave',
  'it announces leaving for this generation, and ends',
)
export const drain = createNodeCommand('drain', 'it announces going down without leaving, and ends')
