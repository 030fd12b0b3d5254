/** Partitions the network for some seconds. Example: `partition a b / c d for 20`. */
import { injectFault } from '../../../simulations/fault.js'
import { parseSecondsAsMillis, splitArguments, type Command } from '../command.js'

export const partition: Command = {
  name: 'partition',
  usage: 'partition NODE... / NODE... for SECONDS',
  does: 'drops messages in both directions',
  run(scene, words) {
    const [before, [span]] = splitArguments(words, 'for')
    injectFault(scene.world, {
      kind: 'partition',
      sides: splitArguments(before, '/'),
      span: parseSecondsAsMillis(span),
    })
    return scene.takeOutput()
  },
}
