/**
 * Assigns ports to the agents of a local cluster and checks that they are free. n1 has the default
 * ports, 7946 for gossip and 7980 for the API, so commands find it without --api; n2 has 7947 and
 * 7981. The two ports are 34 apart, so a new block of 68 ports begins after every 34 agents.
 */
import { once } from 'node:events'
import { bindSockets } from '../../../agent/net/sockets.ts'

const AGENTS_PER_BLOCK = 34
const HOST = '127.0.0.1'
const MAX_PORT = 65535

export const DEFAULT_BASE_PORT = 7946

export interface Ports {
  readonly gossip: number
  readonly api: number
}

/** @param index 0 for n1 */
export function getAgentPorts(basePort: number, index: number): Ports {
  const gossip =
    basePort +
    Math.floor(index / AGENTS_PER_BLOCK) * 2 * AGENTS_PER_BLOCK +
    (index % AGENTS_PER_BLOCK)
  return { gossip, api: gossip + AGENTS_PER_BLOCK }
}

export const toLoopbackAddress = (port: number): string => `${HOST}:${port}`

/** Returns the highest base port that leaves enough ports for `count` agents. */
export function maxBasePort(count: number): number {
  return MAX_PORT - getAgentPorts(0, Math.max(0, count - 1)).api
}

export interface TakenPort {
  readonly name: string
  readonly port: number
  readonly use: 'gossip' | 'API'
}

/**
 * Returns the ports of the given agents that are already in use.
 * @param indexes 0 for n1
 */
export async function findTakenPorts(
  basePort: number,
  indexes: readonly number[],
  isFree: (port: number) => Promise<boolean> = isPortFree,
): Promise<TakenPort[]> {
  const taken: TakenPort[] = []
  for (const index of indexes) {
    const { gossip, api } = getAgentPorts(basePort, index)
    const name = `n${index + 1}`
    if (!(await isFree(gossip))) taken.push({ name, port: gossip, use: 'gossip' })
    if (!(await isFree(api))) taken.push({ name, port: api, use: 'API' })
  }
  return taken
}

/** How many base ports are tried, each 100 above the last: 5000 ports in all. */
const SEARCH_STEPS = 50

/**
 * Searches above `preferred` for a base port with free ports for `count` agents. Returns undefined
 * if there is none.
 */
export async function findFreeBasePort(
  preferred: number,
  count: number,
  isFree: (port: number) => Promise<boolean> = isPortFree,
): Promise<number | undefined> {
  const indexes = Array.from({ length: count }, (_, index) => index)
  for (let step = 1; step <= SEARCH_STEPS; step++) {
    const base = preferred + step * 100
    if (base > maxBasePort(count)) return undefined
    if ((await findTakenPorts(base, indexes, isFree)).length === 0) return base
  }
  return undefined
}

/** Whether the port can currently be bound on loopback for both UDP and TCP. */
export async function isPortFree(port: number): Promise<boolean> {
  const sockets = await bindSockets(HOST, port).catch(() => undefined)
  if (sockets === undefined) return false
  await Promise.all([once(sockets.tcp.close(), 'close'), once(sockets.udp.close(), 'close')])
  return true
}
