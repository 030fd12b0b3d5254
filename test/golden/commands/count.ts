/**
 * Prints a node's counters and local health score. Example: `count a suspicions.phi probes.void`.
 */
import { requireArgument, type Command } from '../command.ts'

export const count: Command = {
  name: 'count',
  usage: 'count NODE COUNTER...',
  description: "prints the node's counters and local health score",
  run(scene, [label, ...names]) {
    const nodeView = scene.host(requireArgument(label, 'a node')).node?.view(scene.world.now)
    const counts = names.map((name) => `${name} ${nodeView?.counters[name] ?? 0}`)
    return [[...counts, `health score ${nodeView?.health ?? 0}`].join(', ')]
  },
}
