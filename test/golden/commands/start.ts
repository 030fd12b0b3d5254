/**
 * Starts or restarts a node. Examples: `start d seeds a`, `start b2 named b seeds a` (with
 * a duplicate name), `start c` (a restart).
 */
import { requireArgument, splitArguments, type Command } from '../command.ts'

export const start: Command = {
  name: 'start',
  usage: 'start NODE [named NAME] [seeds SEED...]',
  description: 'starts a new node, or restarts one from its disk',
  run(scene, args) {
    const [before, seeds] = splitArguments(args, 'seeds')
    const [[label], [name]] = splitArguments(before, 'named')
    const nodeLabel = requireArgument(label, 'a node')
    const host = scene.labels.includes(nodeLabel)
      ? scene.host(nodeLabel)
      : scene.add(nodeLabel, name)
    scene.world.start(
      host,
      seeds.map((seed) => scene.host(seed).address),
    )
    return scene.takeOutput()
  },
}
