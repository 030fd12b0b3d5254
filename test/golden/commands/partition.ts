/** Partitions the network for some seconds. Example: `partition a b / c d for 20`. */
import { injectFault } from '../../../simulations/engine/fault.ts'
import { parseSecondsAsMillis, splitArguments, type Command } from '../command.ts'

export const partition: Command = {
  name: 'partition',
  usage: 'partition NODE... / NODE... for SECONDS',
  description: 'drops messages in both directions',
  run(scene, args) {
    const [before, [seconds]] = splitArguments(args, 'for')
    injectFault(scene.world, {
      kind: 'partition',
      sides: splitArguments(before, '/'),
      span: parseSecondsAsMillis(seconds),
    })
    return scene.takeOutput()
  },
}
