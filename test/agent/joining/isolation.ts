/** A network namespace with only a loopback, in which agents can take their default ports. */
import { spawnSync } from 'node:child_process'

/** The arguments of `unshare` that precede the command. */
export const ISOLATE = ['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh']

export const canIsolate = spawnSync('unshare', [...ISOLATE, 'true']).status === 0
