/**
 * Runs the real commands against the real API of a simulated cluster. Time is frozen unless the
 * test advances it, and a movement streams until the test lets it finish.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import type { World, WorldOptions } from '../../simulations/engine/world.ts'
import { getRecentActivity } from '../../src/agent/api/responses/ring-reports.ts'
import { openApi, type Api } from '../../src/agent/api/server.ts'
import { LiveSettings } from '../../src/agent/configuration/live-settings.ts'
import type { AgentSources } from '../../src/agent/feature.ts'
import { assert, assertDefined } from '../../src/base/assert.ts'
import { runCli } from '../../src/cli/run.ts'
import { Node } from '../../src/node/node.ts'
import { SafeStop } from '../../src/stops/safe-stop.ts'
import { createVirtualAgentSources } from '../agent/virtual-agent.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingView,
  isRingStable,
  startJoiningHost,
} from '../cluster/simulated/ring-helpers.ts'
import { until } from '../harness/until.ts'
import { FakeContext } from './fake-context.ts'

const Output = v.looseObject({ ids: v.optional(v.array(v.string()), []) })
const Failure = v.strictObject({
  error: v.looseObject({ code: v.string(), message: v.string(), next: v.string() }),
})

/** What a script sees: the exit code, with the JSON on stdout or the error object on stderr. */
export type CommandResult = v.InferOutput<typeof Output> & { readonly exit: number }

export async function runJson(line: string, context = new FakeContext()): Promise<CommandResult> {
  const exit = await runCli([...line.split(' '), '--json'], context)
  if (exit === 0) return { exit, ...v.parse(Output, JSON.parse(context.out.text)) }
  assert(context.out.text === '', 'a failed command prints nothing on stdout')
  const lastLine = context.err.text.trimEnd().split('\n').at(-1) ?? ''
  return { exit, ids: [], ...v.parse(Failure, JSON.parse(lastLine)).error }
}

const DETECTION_MS = 15_000

export class ScriptedCluster {
  readonly world: World
  private readonly agents = new Map<string, { api: Api; sources: AgentSources }>()
  private publishedEvents = 0

  constructor(world: World) {
    this.world = world
  }

  /** Creates a ring of n1 to n5, with the keyspace `shop`. Hosts named s1, s2 and so on stand by. */
  static create(options: Partial<WorldOptions> = {}): ScriptedCluster {
    const { world, hosts } = bootstrapCluster(5, {
      seed: 1,
      tokens: 4,
      keepsData: true,
      make: (node, now) => new Node({ ...node, standby: node.name.startsWith('s') }, now),
      ...options,
    })
    createShopKeyspace(world, hosts)
    const cluster = new ScriptedCluster(world)
    cluster.settle()
    return cluster
  }

  /** Returns the address of a node's API, which is opened on first use. */
  async open(name: string, port = 0): Promise<string> {
    const open = this.agents.get(name)
    if (open !== undefined) return open.api.address
    const virtual = createVirtualAgentSources(this.world, this.world.host(name))
    const command: AgentSources['command'] = (nodeCommand) => {
      const rejection = virtual.command(nodeCommand)
      this.publishEvents()
      return rejection
    }
    this.publishEvents()
    const settings = new LiveSettings(
      { logLevel: 'info', streamThroughput: 32 },
      { logLevel: () => undefined, streamThroughput: undefined },
    )
    const sources = {
      ...virtual,
      command,
      settings,
      safeStop: this.createSafeStop(this.world.host(name)),
    }
    const api = await openApi({ host: '127.0.0.1', port }, Promise.resolve(sources))
    this.agents.set(name, { api, sources })
    return api.address
  }

  async close(): Promise<void> {
    await Promise.all([...this.agents.values()].map(({ api }) => api.close()))
    this.agents.clear()
  }

  async run(name: string, line: string, context?: FakeContext): Promise<CommandResult> {
    return runJson(`${line} --api ${await this.open(name)}`, context)
  }

  /** Starts a command, and returns once it has reported what it waits for. */
  async start(name: string, line: string, context = new FakeContext()) {
    const result = this.run(name, line, context)
    await until(() => context.err.text + context.out.text !== '')
    return { result, context }
  }

  /** Lets time pass and streams finish until a command ends. */
  async finish(result: Promise<CommandResult>): Promise<CommandResult> {
    for (;;) {
      this.settle()
      const ended = await Promise.race([result, sleep(100)])
      if (ended !== undefined) return ended
    }
  }

  advance(ms: number): void {
    this.world.run(ms)
    this.publishEvents()
  }

  advanceUntil(condition: () => boolean, stepMs = 200): void {
    const deadline = this.world.now + 1_200_000
    while (!condition()) {
      assert(this.world.now < deadline, 'the simulated cluster reaches the awaited state')
      this.advance(stepMs)
    }
  }

  advanceUntilPending(name: string, id: string): void {
    const host = this.world.host(name)
    this.advanceUntil(() => getRingView(host).pendingRequests.some((each) => each.id === id), 10)
  }

  advanceUntilMoving(): void {
    this.advanceUntil(() => this.members.every(({ node }) => node?.record?.record.moves.length))
  }

  /** Finishes all streams, until no change is left and gossip has spread the last epoch. */
  settle(): void {
    this.advanceUntil(() => {
      for (const host of this.members)
        for (const { move } of getRingView(host).copies)
          this.world.sendCommand(host, { kind: 'copied', move })
      const { members } = this
      return (
        isRingStable(members) &&
        members.every((host) => getRingView(host).pendingRequests.length === 0)
      )
    })
    this.advance(2000)
  }

  startHosts(...names: string[]): void {
    for (const name of names) startJoiningHost(this.world, name)
    this.advance(3000)
  }

  crash(...names: string[]): void {
    for (const name of names) this.world.crash(this.world.host(name))
    this.advance(DETECTION_MS)
  }

  /** Its calls take no time, but respect crashes and partitions. */
  private createSafeStop(host: VirtualHost): SafeStop {
    const { world } = this
    return new SafeStop({
      self: () => host.hostId,
      view: () => assertDefined(host.node, 'a running node').view(world.now),
      ring: () => getRingView(host),
      recent: () => getRecentActivity(createVirtualAgentSources(world, host)),
      isStopping: () => false,
      servesCoordinator: () => true,
      probeStore: () => Promise.resolve(true),
      call: (address, method, body) => {
        const peer = world.live.find((each) => each.address === address)
        return peer !== undefined && world.network.passes(host, peer)
          ? this.createSafeStop(peer).answer(method, body)
          : Promise.reject(new Error('unreachable'))
      },
    })
  }

  private get members(): VirtualHost[] {
    return this.world.live.filter(
      ({ node, hostId }) => !node?.record?.record.banned.some((ban) => ban.hostId === hostId),
    )
  }

  /** Passes on the events to which the API subscribes, as an agent does. */
  private publishEvents(): void {
    const { events } = this.world
    for (const { by, event } of events.slice(this.publishedEvents)) {
      if (event.kind !== 'ring.intended' && event.kind !== 'ring.changed') continue
      const details = event.kind === 'ring.intended' ? { intent: event.id } : {}
      this.agents.get(by)?.sources.journal.emit({ level: 'info', event: event.kind, details })
    }
    this.publishedEvents = events.length
  }
}
