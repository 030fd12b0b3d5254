/** Two nodes on each of the two platforms, without an assembly, behind one interface. */
import { jest } from '@jest/globals'
import { randomUUID } from 'node:crypto'
import type { Socket } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { World } from '../../simulations/engine/world.ts'
import { VirtualAgent } from '../../simulations/swarm/ring/simulated-parts/virtual-agent.ts'
import { VirtualPromises } from '../../simulations/swarm/ring/simulated-parts/virtual-promises.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { openEphemeralState } from '../../src/agent/disk/data-directory.ts'
import { createLocalNode } from '../../src/agent/local-node.ts'
import { bindSockets } from '../../src/agent/net/sockets.ts'
import { AgentTransport } from '../../src/agent/net/transport.ts'
import type { Platform } from '../../src/agent/platform.ts'
import { createScopes } from '../../src/agent/runtime/components.ts'
import { SystemPlatform } from '../../src/agent/runtime/system-platform.ts'
import { readBothClocks } from '../../src/agent/system/clock.ts'
import { deferred } from '../../src/agent/system/deferred.ts'
import { assertDefined } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { Random } from '../../src/base/random.ts'
import type { RpcHost } from '../../src/features/common/agent/rpc/node-rpc.ts'
import { withFakeTimers } from '../harness/fake-timers.ts'
import { createTestScope } from './test-scope.ts'

/** Long enough for any wait of the contract. */
const MAX_WAIT_MS: Millis = 5000
const TIME_STEP_MS: Millis = 50

type DiskMode = 'works' | 'fails' | 'hangs'

export interface PlatformNode extends RpcHost {
  readonly platform: Platform
  /** Call before the first write. */
  setDisk(mode: DiskMode): void
}

export interface PlatformPair {
  readonly local: PlatformNode
  readonly peer: PlatformNode
  /** The number of connections that `local` has opened to `peer`. */
  countConnections(): number
  /** Makes `peer` ignore its RPC connections. Call it before the first one opens. */
  silencePeer(): void
  /** Makes `peer` ignore everything. */
  stopPeer(): void
  advance(duration: Millis): Promise<void>
  /** Awaits work that needs the network or the disk, but no timer. */
  settle<T>(work: Promise<T>): Promise<T>
}

export type PairTest = (pair: PlatformPair) => Promise<void>

/** Opens a node on a loopback port, with a state database in memory. */
export async function openSystemNode() {
  const sockets = await bindSockets('127.0.0.1', 0)
  const transport = new AgentTransport(sockets)
  const address = `${sockets.host}:${sockets.port}`
  const configuration = configurationOf({})
  const empty = openEphemeralState()
  const { wall, now } = readBothClocks()
  const { restored, restoredRing } = empty
  const random = Random.from(sockets.port)
  const start = { hostId: randomUUID(), address, restored, restoredRing, wall, random }
  const { node } = createLocalNode(configuration, start, now)
  let disk: DiskMode = 'works'
  const write = async (): Promise<void> => {
    if (disk === 'fails') throw new Error('the disk has failed')
    if (disk === 'hangs') await deferred().promise
  }
  const opened = { ...empty, database: { ...empty.database, write } }
  const scopes = createScopes(createTestScope())
  const platform = new SystemPlatform({ configuration, machine: node, opened, scopes, transport })
  transport.setReceiver(platform.driver)
  return {
    address,
    configuration,
    node,
    platform,
    sockets,
    transport,
    setDisk: (mode: DiskMode): void => void (disk = mode),
    close(): void {
      platform.driver.stop()
      transport.close()
    },
  }
}

/** The sockets are real. The clock stands still between the calls of `advance`. */
export function withSystemPair(run: PairTest): Promise<void> {
  return withFakeTimers(async () => {
    const local = await openSystemNode()
    const peer = await openSystemNode()
    const accepted: Socket[] = []
    peer.sockets.tcp.on('connection', (socket) => accepted.push(socket))
    try {
      await run({
        local,
        peer,
        countConnections: () => accepted.length,
        silencePeer: () => peer.transport.streams.setInterceptor(() => true),
        stopPeer: () => peer.platform.driver.stop(),
        async advance(duration) {
          await turn()
          for (let elapsed = 0; elapsed < duration; elapsed += TIME_STEP_MS) {
            jest.advanceTimersByTime(TIME_STEP_MS)
            await turn()
          }
        },
        settle: (work) => work,
      })
    } finally {
      for (const socket of accepted) socket.destroy()
      local.close()
      peer.close()
    }
  })
}

export function withVirtualPair(run: PairTest): Promise<void> {
  const promises = new VirtualPromises()
  let isSilent = false
  const world = new World({
    seed: 1,
    startAgent: (start) => new VirtualAgent(start, { promises, isDataLinkBlocked: () => isSilent }),
  })
  world.drainPromises = () => promises.drain()
  const local = openVirtualNode(world, 'n1')
  const peer = openVirtualNode(world, 'n2')
  const openPath = jest.spyOn(local.agent.process.rpc, 'openPath')
  const advance = (duration: Millis): Promise<void> => {
    for (const { agent } of [local, peer]) agent.process.markRunnable()
    return world.runAsync(duration)
  }
  return run({
    local,
    peer,
    countConnections: () => openPath.mock.calls.length,
    silencePeer: () => (isSilent = true),
    stopPeer: () => peer.agent.machine.close(),
    advance,
    async settle(work) {
      const outcome = { isSettled: false }
      const settle = (): void => void (outcome.isSettled = true)
      work.then(settle, settle)
      await advance(0)
      const waited = await world.runAsyncUntil(() => outcome.isSettled, MAX_WAIT_MS, 1)
      assertDefined(waited, 'an outcome in time')
      return work
    },
  })
}

/** The agent opens no feature, and its node waits for the command `start`. */
function openVirtualNode(world: World, name: string) {
  const host = world.add(name)
  world.startProcess(host, [])
  const { agent } = host
  if (!(agent instanceof VirtualAgent)) throw new Error(`${name} is not running`)
  agent.machine.open()
  const { address, configuration, node, platform, transport } = agent
  const setDisk = (mode: DiskMode): void => void (host.diskMode = mode)
  return { address, agent, configuration, node, platform, transport, setDisk }
}
