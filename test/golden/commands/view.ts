/** Prints the membership view of each given node. Example: `view a b`. */
import type { Command } from '../command.ts'

export const view: Command = {
  name: 'view',
  usage: 'view [NODE...]',
  description: 'prints the member list of these nodes, or of all',
  run(scene, labels) {
    const observers = labels.length > 0 ? labels : scene.labels
    return observers.map((label) => {
      const members = scene.host(label).node?.view(scene.world.now).members ?? []
      const entries = scene.labels.flatMap((other) =>
        members
          .filter(({ hostId }) => hostId === scene.host(other).hostId)
          .map(
            ({ liveness, gone, incarnation }) => `${other} ${gone ?? liveness} at ${incarnation}`,
          ),
      )
      return `${label}: ${entries.length === 0 ? 'does not run' : entries.join(', ')}`
    })
  },
}
