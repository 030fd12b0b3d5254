/** Publishes a metadata entry of the given size in bytes. Example: `publish b motto 700`. */
import { requireArgument, type Command } from '../command.ts'

export const publish: Command = {
  name: 'publish',
  usage: 'publish NODE KEY BYTES',
  description: 'publishes node metadata of this size',
  run(scene, [label, key, size]) {
    const value = new Uint8Array(Number(requireArgument(size, 'a size')))
    const command = { kind: 'publish', key: requireArgument(key, 'a key'), value } as const
    scene.world.sendCommand(scene.host(requireArgument(label, 'a node')), command)
    return scene.takeOutput()
  },
}
