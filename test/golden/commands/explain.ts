/** Prints one node's failure detection evidence about another. Example: `explain c by a`. */
import { requireArgument, splitArguments, type Command } from '../command.ts'

export const explain: Command = {
  name: 'explain',
  usage: 'explain NODE by NODE',
  description: "prints the second node's evidence about the first, oldest first",
  run(scene, args) {
    const [[subject], [by]] = splitArguments(args, 'by')
    const { hostId } = scene.host(requireArgument(subject, 'a node'))
    const evidence = scene.host(requireArgument(by, 'by whom')).node?.evidence(hostId) ?? []
    const first = evidence[0]?.time ?? 0
    return evidence.map(({ time, kind, by: reporter, phi, detail }) => {
      const phiText = phi === null ? '' : ` (phi ${phi.toFixed(1)})`
      return `+${((time - first) / 1000).toFixed(3)} s  ${kind}, reported by ${reporter}${phiText}: ${detail}`
    })
  },
}
