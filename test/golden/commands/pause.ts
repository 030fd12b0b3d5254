/** Pauses a process for some seconds. Example: `pause c 2.5`. */
import { requireArgument, parseSecondsAsMillis, type Command } from '../command.ts'

export const pause: Command = {
  name: 'pause',
  usage: 'pause NODE SECONDS',
  description: 'pauses the process, like SIGSTOP',
  run(scene, [label, seconds]) {
    scene.world.stall(scene.host(requireArgument(label, 'a node')), parseSecondsAsMillis(seconds))
    return scene.takeOutput()
  },
}
