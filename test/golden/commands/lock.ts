/** Acquires and releases locks. Examples: `lock a backup`, `unlock a`. */
import { requireArgument, type Command } from '../command.ts'

/** A node of a script has one lock request at a time. */
const REQUEST_ID = 1

export const lock: Command = {
  name: 'lock',
  usage: 'lock NODE NAME',
  description: 'the node requests a lock',
  run(scene, [label, name]) {
    const claims = [{ claim: REQUEST_ID, name: requireArgument(name, 'a name'), note: '' }]
    const host = scene.host(requireArgument(label, 'a node'))
    scene.world.sendCommand(host, { kind: 'lock.acquire', claims })
    return scene.takeOutput()
  },
}

export const unlock: Command = {
  name: 'unlock',
  usage: 'unlock NODE',
  description: 'the node releases its lock',
  run(scene, [label]) {
    const host = scene.host(requireArgument(label, 'a node'))
    scene.world.sendCommand(host, { kind: 'lock.release', claims: [REQUEST_ID] })
    return scene.takeOutput()
  },
}
