/**
 * What `Platform` promises, and the RPC network that features get beside it. The same assertions hold
 * on the system and in the simulator, so that a simulation's result also applies to real agents.
 */
import { describe, expect, test } from '@jest/globals'
import { DISK_STALL_TIMEOUT_MS } from '../../src/agent/disk/state-store.ts'
import { deferred } from '../../src/agent/system/deferred.ts'
import type { LinkObserver } from '../../src/base/link-observer.ts'
import type { Address } from '../../src/base/machine.ts'
import type { Service } from '../../src/base/rpc.ts'
import { createNodeRpc } from '../../src/features/common/agent/rpc/node-rpc.ts'
import { ServiceRouter } from '../../src/features/common/core/rpc/service-router.ts'
import { createNodePlatform } from '../../src/features/kv/agent/node-platform.ts'
import type { NodeEvent } from '../../src/node/node.ts'
import {
  withSystemPair,
  withVirtualPair,
  type PairTest,
  type PlatformNode,
  type PlatformPair,
} from './platform-pairs.ts'

const REFUSED_COMMAND = { kind: 'publish', key: 'color', value: new Uint8Array(1_000_000) } as const
const METHOD = 'test/echo'
const BODY = Uint8Array.of(1, 2, 3)
const CALL = { timeout: 4000 }

/** Starts a node, which first stores its generation, and records what its listener is told. */
function startNode({ platform }: PlatformNode, onEvent?: (event: NodeEvent) => void) {
  const firstResult = deferred<undefined>()
  const seen = { events: [] as string[], results: [] as boolean[], stalls: 0 }
  platform.setListener({
    onEvent(event) {
      onEvent?.(event)
      if (event.kind !== 'member.facts') seen.events.push(event.kind)
    },
    onWriteResult(ticket, ok) {
      seen.results.push(ok)
      platform.stored(ticket, ok)
      firstResult.resolve(undefined)
    },
    onWriteStalled: () => seen.stalls++,
  })
  platform.command({ kind: 'start' })
  return { seen, written: firstResult.promise }
}

function serve(node: PlatformNode, answer: Service['answer']): void {
  const router = new ServiceRouter()
  router.add('test', { answer })
  createNodeRpc(node, { accepts: true }).serve(router)
}

/** Opens the transport that a data plane uses, and records what its link monitor is told. */
function openRowTransport({ local }: PlatformPair) {
  const failures: Address[] = []
  const links: LinkObserver = {
    getResponseTimeout: () => 400,
    answersProbes: () => Promise.resolve(true),
    reportFailure: (address) => failures.push(address),
  }
  return { rpc: createNodePlatform({ ...local, links }).openRpc(), failures }
}

describe.each([
  ['the system', withSystemPair],
  ['the simulator', withVirtualPair],
])('on %s', (_, withPair) => {
  const check = (run: PairTest) => () => withPair(run)

  test(
    'a command returns its events, after the listener has received them',
    check(async (pair) => {
      const { seen, written } = startNode(pair.local)
      await pair.settle(written)
      const effects = pair.local.platform.command(REFUSED_COMMAND)
      expect(effects).toMatchObject([{ kind: 'event', event: { kind: 'command.refused' } }])
      expect(seen.events.at(-1)).toBe('command.refused')
    }),
  )

  test(
    "the events of a listener's own command follow those of the current step",
    check(async (pair) => {
      const { seen, written } = startNode(pair.local, ({ kind }) => {
        if (kind === 'gossip.started') pair.local.platform.command(REFUSED_COMMAND)
      })
      await pair.settle(written)
      expect(seen.events).toEqual(['gossip.started', 'member.up', 'command.refused'])
    }),
  )

  test.each([
    ['works', true, 'gossip.started'],
    ['fails', false, 'store.failed'],
  ] as const)('the result of a write to a disk that %s reaches the node', (mode, ok, event) =>
    withPair(async (pair) => {
      pair.local.setDisk(mode)
      const { seen, written } = startNode(pair.local)
      expect(seen.results).toEqual([])
      await pair.settle(written)
      expect([seen.results[0], seen.events[0]]).toEqual([ok, event])
      expect(pair.local.platform.diagnoseWriteFailure().isStateLost).toBe(false)
      await pair.advance(2 * DISK_STALL_TIMEOUT_MS)
      expect(seen.stalls).toBe(0)
    }),
  )

  test(
    'a write that hangs is reported once, after the timeout',
    check(async (pair) => {
      pair.local.setDisk('hangs')
      const { seen } = startNode(pair.local)
      await pair.advance(DISK_STALL_TIMEOUT_MS - 500)
      expect(seen.stalls).toBe(0)
      await pair.advance(1000)
      expect(seen.stalls).toBe(1)
      await pair.advance(2 * DISK_STALL_TIMEOUT_MS)
      expect(seen).toEqual({ events: [], results: [], stalls: 1 })
    }),
  )

  test(
    'a peer responds over UDP only while it runs',
    check(async (pair) => {
      const { local, peer } = pair
      for (const node of [local, peer]) await pair.settle(startNode(node).written)
      expect(await pair.settle(local.platform.respondsOverUdp(peer.address))).toBe(true)
      pair.stopPeer()
      const responds = local.platform.respondsOverUdp(peer.address)
      await pair.advance(5000)
      expect(await responds).toBe(false)
    }),
  )

  test(
    'a route applies to one address, until it is removed',
    check(({ local: { address, platform }, peer }) => {
      const listRoutes = () => [address, peer.address].map((each) => platform.getRoute(each))
      platform.setRoute(address, peer.address)
      expect(listRoutes()).toEqual([peer.address, peer.address])
      platform.setRoute(address, undefined)
      expect(listRoutes()).toEqual([address, peer.address])
      return Promise.resolve()
    }),
  )

  test(
    'a call gets the response or the rejection of its peer, and neither puts the link in doubt',
    check(async (pair) => {
      serve(pair.peer, (_method, body, caller) =>
        body.length > 0 ? Promise.resolve(Buffer.from(caller)) : Promise.reject(new Error('empty')),
      )
      const { rpc, failures } = openRowTransport(pair)
      const ask = (body: Uint8Array) => pair.settle(rpc.ask(pair.peer.address, METHOD, body, CALL))
      expect(Buffer.from(await ask(BODY)).toString()).toBe(pair.local.address)
      await expect(ask(new Uint8Array())).rejects.toMatchObject({ kind: 'refused' })
      await pair.advance(CALL.timeout)
      expect(failures).toEqual([])
    }),
  )

  test(
    'calls share a connection until it is retired, and one in flight still finishes',
    check(async (pair) => {
      const { local, peer } = pair
      serve(peer, (_method, body) => Promise.resolve(body))
      const { rpc } = openRowTransport(pair)
      const ask = () => rpc.ask(peer.address, METHOD, BODY, CALL)
      await pair.settle(ask())
      local.platform.retireConnections(local.address)
      await pair.settle(ask())
      expect(pair.countConnections()).toBe(1)

      const inFlight = ask()
      local.platform.retireConnections(peer.address)
      await pair.settle(Promise.all([inFlight, ask()]))
      expect(pair.countConnections()).toBe(2)
    }),
  )

  test(
    'row traffic that stalls reaches the link monitor before the call times out',
    check(async (pair) => {
      pair.silencePeer()
      const { rpc, failures } = openRowTransport(pair)
      const outcome = rpc
        .ask(pair.peer.address, METHOD, BODY, CALL)
        .catch((error: unknown) => error)
      await pair.advance(CALL.timeout / 2)
      expect(failures).toEqual([pair.peer.address])
      await pair.advance(CALL.timeout)
      expect(await outcome).toMatchObject({ kind: 'timeout' })
    }),
  )
})

// The simulated network has one address per host, so it only records routes.
test('on the system, a call follows the route of its address', () =>
  withSystemPair(async (pair) => {
    const { local, peer } = pair
    serve(local, () => Promise.resolve(Buffer.from('local')))
    serve(peer, () => Promise.resolve(Buffer.from('peer')))
    local.platform.setRoute(local.address, peer.address)
    const rpc = createNodeRpc(local)
    expect(Buffer.from(await rpc.ask(local.address, METHOD, BODY, CALL)).toString()).toBe('peer')
  }))
