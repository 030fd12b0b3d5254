/**
 * Advances simulated time until an output line contains the given text. Example:
 * `until member.down`.
 */
import { requireArgument, type Command } from '../command.js'

const TIMEOUT_MS = 120_000

export const until: Command = {
  name: 'until',
  usage: 'until TEXT',
  does: 'advances time until a line with this text is printed, for at most two minutes',
  run(scene, words) {
    const text = requireArgument(words.join(' ') || undefined, 'a text')
    const lines: string[] = []
    const took = scene.world.until(
      () => {
        lines.push(...scene.takeOutput())
        return lines.some((line) => line.includes(text))
      },
      TIMEOUT_MS,
      1,
    )
    return took === undefined ? [...lines, `no "${text}" in two minutes`] : lines
  },
}
