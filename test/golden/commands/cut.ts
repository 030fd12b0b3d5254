/** Drops traffic in one direction for some seconds. Example: `cut a -> b for 3`. */
import { injectFault } from '../../../simulations/engine/fault.ts'
import { parseSecondsAsMillis, splitArguments, type Command } from '../command.ts'

export const cut: Command = {
  name: 'cut',
  usage: 'cut NODE... -> NODE... for SECONDS',
  description: 'drops messages in one direction',
  run(scene, args) {
    const [before, [seconds]] = splitArguments(args, 'for')
    const [from, to] = splitArguments(before, '->')
    injectFault(scene.world, { kind: 'cut', from, to, span: parseSecondsAsMillis(seconds) })
    return scene.takeOutput()
  },
}
