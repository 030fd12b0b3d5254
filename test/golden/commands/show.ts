/** Selects which events and messages are printed. Example: `show events ping ack of a b`. */
import { splitArguments, type Command } from '../command.ts'

export const show: Command = {
  name: 'show',
  usage: 'show KIND... [of NODE...]',
  description:
    'selects the output from now on: events, messages, or kinds of either (ping, member.down)',
  run(scene, args) {
    const [kinds, of] = splitArguments(args, 'of')
    scene.filter = { kinds, nodes: of }
    return []
  },
}
