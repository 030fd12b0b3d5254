/**
 * Runs a drawn scenario, and records all that happens in one form for every protocol. Which updates
 * a node has is read from its table or from the bytes that it receives, and never from its reports.
 */
import type { ProtocolRole } from '../../../simulations/protocols/built-in.ts'
import {
  CustomProtocolRun,
  type ConfiguredProtocol,
} from '../../../simulations/scenarios/custom-run.ts'
import {
  MeasuredRun,
  type RunMeasurements,
} from '../../../simulations/scenarios/measures/measured.ts'
import { GossipRun } from '../../../simulations/scenarios/run.ts'
import type { SimulatedEffect, SimulatedNode } from '../../../src/base/simulated-protocol.ts'
import type { DrawnScenario, Update } from './drawn-scenario.ts'

export interface TracedEvent {
  readonly at: number
  readonly by: string
  readonly kind: string
  readonly member: string
  /** Whether it is about the member's latest process. */
  readonly isCurrent: boolean
}

export interface Trace {
  readonly events: TracedEvent[]
  /** `total` is what the node has sent so far, in bytes. */
  readonly sends: { at: number; by: string; total: number }[]
  /** The tables of the running nodes at the end of each instant. */
  readonly states: Map<number, { digest: unknown; present: number }[]>
  /** The steps after which a node had an update's value. */
  readonly holdings: { at: number; by: string; sender: string | undefined; update: Update }[]
  readonly viewSizes: Set<number>
}

export interface TracedRun {
  readonly trace: Trace
  readonly measured: RunMeasurements
}

function createTrace(): Trace {
  return { events: [], sends: [], states: new Map(), holdings: [], viewSizes: new Set() }
}

const toText = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString()

/** Runs the agent's code twice: once with the recorder, and once with the trace. */
export function traceAgents({ scenario, updates, times }: DrawnScenario, seed: number): TracedRun {
  const measuredRun = new MeasuredRun(scenario, seed, { checked: false })
  while (measuredRun.step(Infinity)) continue
  const { measured } = measuredRun
  const trace = createTrace()
  const generations = new Map<string, number>()
  const takeSnapshot = (): void => {
    const tables = run.world.hosts.flatMap(({ node }) =>
      node ? { digest: node.table.digest, present: node.table.present } : [],
    )
    trace.states.set(run.world.now, tables)
  }
  let isSetUp = false
  const run: GossipRun = new GossipRun(
    { ...scenario, recoveryPhase: measured.until - times.leave },
    seed,
    {
      checked: false,
      extraChecks: [
        () => ({
          name: 'trace',
          onSend: ({ at, from }) => trace.sends.push({ at, by: from.name, total: from.bytesSent }),
          onEvent: (event, { name: by }, at) => {
            if (event.kind === 'gossip.started') generations.set(by, event.self.generation)
            if (event.kind === 'view.changed') trace.viewSizes.add(event.size)
            if ('member' in event) {
              const { name: member, generation } = event.member
              const isCurrent = generation === generations.get(member)
              trace.events.push({
                at,
                by,
                kind: event.kind.replace('member.', ''),
                member,
                isCurrent,
              })
            }
            // The process may exit after this event.
            if (isSetUp) run.scheduleAt(at, takeSnapshot)
          },
          onStep: ({ host: { name: by }, node, now: at }) => {
            if (!isSetUp) return
            takeSnapshot()
            for (const update of updates) {
              if (trace.holdings.some((each) => each.by === by && each.update === update)) continue
              const value = node.getMetadata(update.key).get(run.world.host(update.node).hostId)
              if (toText(value) === update.value)
                trace.holdings.push({ at, by, sender: run.world.sender?.name, update })
            }
          },
        }),
      ],
    },
  )
  isSetUp = true
  takeSnapshot()
  for (const { at } of scenario.steps) run.scheduleAt(at, takeSnapshot)
  while (run.step(Infinity)) continue
  if (run.world.traceHash !== measured.traceHash) throw new Error('the two runs differ')
  return { trace, measured }
}

export interface TracedProtocol extends ConfiguredProtocol {
  readonly roles: readonly ProtocolRole[]
  /** Whether a message has an update in it. */
  readonly carries: (message: string, update: Update) => boolean
}

/** Runs a separate implementation, and watches the calls of its nodes. */
export function traceProtocol(
  { scenario, updates }: DrawnScenario,
  seed: number,
  { protocol, settings, roles, carries }: TracedProtocol,
): TracedRun {
  const trace = createTrace()
  const views = new Map<string, Set<string>>()
  const startTimes = new Map<string, number>()
  const takeSnapshot = (): void => {
    const tables = run.kernel.live.map(({ name }) => [...(views.get(name) ?? [])].sort())
    trace.states.set(
      run.now,
      tables.map((up) => ({ digest: up.join(), present: up.length })),
    )
  }
  const watch = (by: string, effects: readonly SimulatedEffect[] = []) => {
    const view = views.get(by) ?? new Set()
    const events = effects.flatMap((effect) => (effect.kind === 'event' ? effect.event : []))
    for (const { kind, member, started = Infinity } of events) {
      const isCurrent = started >= (startTimes.get(member) ?? 0)
      // These protocols report a leave as `down` too.
      for (const each of kind === 'down' ? [kind, 'left'] : [kind])
        trace.events.push({ at: run.now, by, kind: each, member, isCurrent })
      if (kind === 'up') view.add(member)
      if (kind === 'down') view.delete(member)
    }
    if (events.some(({ kind }) => kind === 'up' || kind === 'down')) trace.viewSizes.add(view.size)
    return effects
  }
  const start = (node: SimulatedNode): ReturnType<typeof protocol.start> => {
    const { name } = node
    views.set(name, new Set([name, ...node.members.map((member) => member.name)]))
    startTimes.set(name, Math.floor(node.now))
    const machine = protocol.start(node)
    return {
      get wakeAt() {
        return machine.wakeAt
      },
      wake: (now) => watch(name, machine.wake(now)),
      leave: (now) => watch(name, machine.leave?.(now)),
      publish: (...args) => watch(name, machine.publish?.(...args)),
      closed: (...args) => watch(name, machine.closed?.(...args)),
      receive: (from, bytes, now, via) => {
        const sender = run.kernel.hosts.find(({ address }) => address === from)?.name
        const message = toText(bytes)
        for (const update of updates.filter((each) => carries(message, each)))
          trace.holdings.push({ at: run.now, by: name, sender, update })
        return watch(name, machine.receive(from, bytes, now, via))
      },
    }
  }
  const run: CustomProtocolRun = new CustomProtocolRun(
    scenario,
    seed,
    { protocol: { ...protocol, start }, settings },
    { roles },
  )
  const { kernel } = run
  const { onStep, onStop, network } = kernel
  const { onSent } = network
  kernel.onStep = (host) => {
    onStep(host)
    takeSnapshot()
  }
  kernel.onStop = (host) => {
    onStop(host)
    takeSnapshot()
  }
  network.onSent = (sent) => {
    onSent?.(sent)
    trace.sends.push({ at: sent.at, by: sent.from.name, total: sent.from.bytesSent })
  }
  takeSnapshot()
  while (run.step(Infinity)) continue
  return { trace, measured: run.measured }
}
