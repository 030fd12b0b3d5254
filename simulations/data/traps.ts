/**
 * Faults that are triggered by an event instead of a time: a node proposes a record, starts
 * streaming, or adopts a new record. A fault at a random time would rarely hit the critical
 * milliseconds after such an event.
 */
import type { Millis } from '../../src/base/machine.js'
import type { NodeEvent } from '../../src/cluster/node.js'
import { inflict } from '../fault.js'
import type { VirtualHost } from '../host.js'
import type { World } from '../world.js'
import { perform, type RingAct, type Snare } from './ring-scenario.js'
import { getRemovedHosts } from '../../src/cluster/change-request.js'

type Ambush = Extract<RingAct, { kind: 'ambush' }>
type Trap = Extract<RingAct, { kind: 'trap' }>
type Return = Extract<RingAct, { kind: 'return' }>

/** How long the nodes of an ambush are down, which keeps the movement in its second stage. */
const AMBUSH: Millis = 12_000
/** When cancellation is requested, counted from the start of the ambush. */
const CANCELS: readonly Millis[] = [4000, 7000, 10_000]

export class Traps {
  private readonly world: World
  /** Bounded by the scenario. */
  private readonly ambushes: Ambush[] = []
  private readonly traps: Trap[] = [] // bounded by the scenario
  private readonly returns: Return[] = [] // bounded by the scenario
  private armed = true
  private readonly loses: (host: VirtualHost) => void

  /** @param loses called before a host loses its disk */
  constructor(world: World, loses: (host: VirtualHost) => void) {
    this.world = world
    this.loses = loses
  }

  /** Adds a trap, which fires once. */
  set(act: Ambush | Trap | Return): void {
    if (act.kind === 'ambush') this.ambushes.push(act)
    else if (act.kind === 'return') this.returns.push(act)
    else this.traps.push(act)
  }

  disarm(): void {
    this.armed = false
  }

  /** Fires the traps that match a node's event. */
  told(name: string, event: NodeEvent): void {
    const { world } = this
    const { kind } = event
    if (!this.armed) return
    if (kind === 'ring.proposed') this.proposed(name)
    const place = this.traps.findIndex(({ on }) => `ring.${on}` === kind)
    for (const trap of place < 0 ? [] : this.traps.splice(place, 1))
      world.after(trap.wait, () => {
        if (!this.armed) return
        if (trap.what === 'lost disk') this.lose(world.host(name), trap.span)
        else snap(world, trap.what, trap, name)
      })
    if (kind !== 'ring.changed' || this.ambushes.length === 0) return
    const moves = world.host(name).node?.record?.record.moves ?? []
    if (!moves.some(({ stage }) => stage === 'read-new')) return
    for (const ambush of this.ambushes.splice(0)) world.after(0, () => spring(world, ambush))
  }

  /** Crashes a node and wipes its disk. A new node starts on the host after `span`. */
  private lose(host: VirtualHost, span: Millis): void {
    const { world } = this
    if (host.node === undefined) return
    this.loses(host)
    world.crash(host)
    world.loseDisk(host)
    const { life } = host
    world.after(span, () => {
      if (host.node === undefined && host.life === life) world.start(host, world.seedsOf(host))
    })
  }

  private proposed(by: string): void {
    const { world } = this
    if (this.returns.length === 0) return
    const pending = world.host(by).node?.ringView().intents ?? []
    const removed = pending.flatMap(({ wish }) => getRemovedHosts(wish))
    const place = this.returns.findIndex(({ node }) => removed.includes(world.host(node).hostId))
    for (const each of place < 0 ? [] : this.returns.splice(place, 1))
      this.world.after(0, () => comeBack(this.world, each, by))
  }
}

function comeBack(world: World, { node, late, to, after, span }: Return, proposer: string): void {
  const unheard = { kind: 'cut', from: [node], to: [proposer], span: after + late } as const
  inflict(world, unheard)
  inflict(world, { kind: 'lag', from: [proposer], to, by: late, span: after + late })
  inflict(world, { kind: 'start', nodes: [node] })
  if (span === 0) return
  world.after(after, () => inflict(world, { kind: 'crash', nodes: [proposer] }))
  world.after(after + span, () => inflict(world, { kind: 'start', nodes: [proposer] }))
}

function snap(
  world: World,
  what: Exclude<Snare, 'lost disk'>,
  { span, to }: Trap,
  name: string,
): void {
  switch (what) {
    case 'crash':
      inflict(world, { kind: 'crash', nodes: [name] })
      return world.after(span, () => inflict(world, { kind: 'start', nodes: [name] }))
    case 'stall':
      return inflict(world, { kind: 'stall', nodes: [name], span })
    case 'cut off':
      return inflict(world, { kind: 'partition', sides: [[name]], span })
    case 'late':
      return inflict(world, { kind: 'lag', from: [name], to, by: span, span })
    case 'slow disk':
      return inflict(world, { kind: 'writes', nodes: [name], most: span, span })
  }
}

function spring(world: World, { nodes, by }: Ambush): void {
  inflict(world, { kind: 'crash', nodes })
  for (const wait of CANCELS)
    world.after(wait, () => perform(world, { kind: 'ask', by, request: { kind: 'cancel' } }))
  world.after(AMBUSH, () => inflict(world, { kind: 'start', nodes }))
}
