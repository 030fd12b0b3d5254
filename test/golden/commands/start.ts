/**
 * Starts or restarts a node. Examples: `start d by a` (with seed a), `start b2 called b by a` (with
 * a duplicate name), `start c` (a restart).
 */
import { requireArgument, splitArguments, type Command } from '../command.js'

export const start: Command = {
  name: 'start',
  usage: 'start NODE [called NAME] [by SEED...]',
  does: 'starts a new node, or restarts one from its disk',
  run(scene, words) {
    const [before, seeds] = splitArguments(words, 'by')
    const [[label], [name]] = splitArguments(before, 'called')
    const known = requireArgument(label, 'a node')
    const host = scene.labels.includes(known) ? scene.host(known) : scene.add(known, name)
    scene.world.start(
      host,
      seeds.map((seed) => scene.host(seed).address),
    )
    return scene.takeOutput()
  },
}
