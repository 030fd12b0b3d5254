/** Advances simulated time by some seconds. Example: `run 1.5`. */
import { parseSecondsAsMillis, type Command } from '../command.ts'

export const run: Command = {
  name: 'run',
  usage: 'run SECONDS',
  description: 'advances time',
  run(scene, [seconds]) {
    scene.world.run(parseSecondsAsMillis(seconds))
    return scene.takeOutput()
  },
}
