/** Pauses a process for some seconds. Example: `stall c 2.5`. */
import { requireArgument, parseSecondsAsMillis, type Command } from '../command.js'

export const stall: Command = {
  name: 'stall',
  usage: 'stall NODE SECONDS',
  description: 'pauses the process, like SIGSTOP',
  run(scene, [label, seconds]) {
    scene.world.stall(scene.host(requireArgument(label, 'a node')), parseSecondsAsMillis(seconds))
    return scene.takeOutput()
  },
}
