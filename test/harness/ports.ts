/**
 * Reserves loopback ports for tests that must know a port before a server binds it, or that bind
 * it more than once. Any other test listens on port 0.
 *
 * The ports lie below the range from which the kernel assigns ports, so no other socket gets one by
 * chance. A UDP socket on the port before them locks them against other test processes, until this
 * process exits.
 */
import { randomInt } from 'node:crypto'
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { isPortFree } from '../../src/features/local-cluster/cli/ports.ts'
import { until } from './until.ts'

/** A range of ports, divided into blocks. The first port of each block is its lock. */
interface PortPool {
  readonly start: number
  readonly end: number
  readonly blockSize: number
}

// `fetch` refuses port 10,080. Benchmarks use ports from 30,000.
const CLUSTER_POOL: PortPool = { start: 10_400, end: 20_000, blockSize: 150 }
const SINGLE_POOL: PortPool = { start: 27_100, end: 30_000, blockSize: 2 }
const RELEASED_PORTS_LOCK = 26_099

/** Each archive in test/released uses the first hundred ports of one thousand, from 13,000 on. */
function isReleasedPort(port: number): boolean {
  return port >= 13_000 && port % 1000 < 100
}

/**
 * Reserves 149 consecutive ports, and returns the first. That is enough for a local cluster, and
 * for the pages of the rooms example, which lie 100 above the API ports.
 */
export function freeBasePort(): Promise<number> {
  return reserveBlock(CLUSTER_POOL)
}

/** Reserves one port, for both TCP and UDP. Connections are refused until the test listens on it. */
export function freePort(): Promise<number> {
  return reserveBlock(SINGLE_POOL)
}

/** Reserves one port, and returns it as `127.0.0.1:PORT`. */
export async function freeAddress(): Promise<string> {
  return `127.0.0.1:${await freePort()}`
}

/** Reserves the fixed ports of the data in test/released. Waits while another process has them. */
export function reserveReleasedPorts(): Promise<void> {
  return until(async () => (await tryLock(RELEASED_PORTS_LOCK)) !== undefined)
}

async function reserveBlock({ start, end, blockSize }: PortPool): Promise<number> {
  const blockCount = (end - start) / blockSize
  // A random start avoids the block of the previous run, whose processes may still send to it.
  const offset = randomInt(blockCount)
  for (let i = 0; i < blockCount; i++) {
    const lockPort = start + ((offset + i) % blockCount) * blockSize
    const ports = Array.from({ length: blockSize - 1 }, (_, index) => lockPort + 1 + index)
    if ([lockPort, ...ports].some(isReleasedPort)) continue
    const lock = await tryLock(lockPort)
    if (lock === undefined) continue
    if ((await Promise.all(ports.map(isPortFree))).every(Boolean)) return lockPort + 1
    lock.close()
  }
  throw new Error(`no block of ${blockSize} ports is free between ${start} and ${end}`)
}

/** @returns undefined if the port is in use */
async function tryLock(port: number): Promise<Socket | undefined> {
  const socket = createSocket('udp4').unref()
  try {
    await once(socket.bind(port, '127.0.0.1'), 'listening')
    return socket
  } catch {
    socket.close()
    return undefined
  }
}
