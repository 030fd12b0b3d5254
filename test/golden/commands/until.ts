/**
 * Advances simulated time until an output line contains the given text. Example:
 * `until member.down`.
 */
import { requireArgument, type Command } from '../command.ts'

const TIMEOUT_MS = 120_000

export const until: Command = {
  name: 'until',
  usage: 'until TEXT',
  description: 'advances time until a line with this text is printed, for at most two minutes',
  run(scene, args) {
    const text = requireArgument(args.join(' ') || undefined, 'a text')
    const lines: string[] = []
    const elapsedMs = scene.world.until(
      () => {
        lines.push(...scene.takeOutput())
        return lines.some((line) => line.includes(text))
      },
      TIMEOUT_MS,
      1,
    )
    return elapsedMs === undefined ? [...lines, `no "${text}" in two minutes`] : lines
  },
}
