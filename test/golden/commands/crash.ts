/** Kills processes and keeps their disks. Example: `crash c`. */
import type { Command } from '../command.ts'

export const crash: Command = {
  name: 'crash',
  usage: 'crash NODE...',
  description: 'kills the processes and keeps their disks',
  run(scene, labels) {
    for (const label of labels) scene.world.crash(scene.host(label))
    return scene.takeOutput()
  },
}
