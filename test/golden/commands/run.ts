/** Advances simulated time by some seconds. Example: `run 1.5`. */
import { parseSecondsAsMillis, type Command } from '../command.js'

export const run: Command = {
  name: 'run',
  usage: 'run SECONDS',
  does: 'advances time',
  run(scene, [span]) {
    scene.world.run(parseSecondsAsMillis(span))
    return scene.takeOutput()
  },
}
