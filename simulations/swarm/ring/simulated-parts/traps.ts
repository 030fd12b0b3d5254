/**
 * Faults that are triggered by an event instead of a time: a node proposes a record, starts
 * streaming, or adopts a new record. A fault at a random time would rarely hit the critical
 * milliseconds after such an event.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { NodeEvent } from '../../../../src/node/node.ts'
import { injectFault } from '../../../engine/fault.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'
import { performAction, type RingAction, type TrapEffect } from '../ring-scenario.ts'
import { getRemovedHosts } from '../../../../src/cluster/change-request.ts'

type MidMoveCrash = Extract<RingAction, { kind: 'mid-move crash' }>
type Trap = Extract<RingAction, { kind: 'trap' }>
type ReturnTrap = Extract<RingAction, { kind: 'late return' }>

/** How long the nodes of a mid-move crash are down, which keeps the movement in its second stage. */
const MID_MOVE_DOWNTIME_MS: Millis = 12_000
/** When cancellation is requested, counted from the crash. */
const CANCEL_DELAYS_MS: readonly Millis[] = [4000, 7000, 10_000]

export class Traps {
  private readonly world: World
  /** Bounded by the scenario. */
  private readonly midMoveCrashes: MidMoveCrash[] = []
  private readonly traps: Trap[] = [] // bounded by the scenario
  private readonly returns: ReturnTrap[] = [] // bounded by the scenario
  private armed = true
  private readonly onDiskLoss: (host: VirtualHost) => void

  /** @param onDiskLoss called before a host loses its disk */
  constructor(world: World, onDiskLoss: (host: VirtualHost) => void) {
    this.world = world
    this.onDiskLoss = onDiskLoss
  }

  /** Adds a trap, which fires once. */
  add(action: MidMoveCrash | Trap | ReturnTrap): void {
    if (action.kind === 'mid-move crash') this.midMoveCrashes.push(action)
    else if (action.kind === 'late return') this.returns.push(action)
    else this.traps.push(action)
  }

  disarm(): void {
    this.armed = false
  }

  /** Fires the traps that match a node's event. */
  onEvent(name: string, event: NodeEvent): void {
    const { world } = this
    const { kind } = event
    if (!this.armed) return
    if (kind === 'ring.proposed') this.onProposal(name)
    const index = this.traps.findIndex(({ on }) => `ring.${on}` === kind)
    for (const trap of index < 0 ? [] : this.traps.splice(index, 1))
      world.after(trap.wait, () => {
        if (!this.armed) return
        if (trap.what === 'lost disk') this.destroyNode(world.host(name), trap.span)
        else applyTrapEffect(world, trap.what, trap, name)
      })
    if (kind !== 'ring.changed' || this.midMoveCrashes.length === 0) return
    const moves = world.host(name).node?.record?.record.moves ?? []
    if (!moves.some(({ stage }) => stage === 'read-new')) return
    for (const midMoveCrash of this.midMoveCrashes.splice(0))
      world.after(0, () => runMidMoveCrash(world, midMoveCrash))
  }

  /** Crashes a node and wipes its disk. A new node starts on the host after `span`. */
  private destroyNode(host: VirtualHost, span: Millis): void {
    const { world } = this
    if (host.node === undefined) return
    this.onDiskLoss(host)
    world.crash(host)
    world.loseDisk(host)
    const { startCount } = host
    world.after(span, () => {
      if (host.node === undefined && host.startCount === startCount)
        world.start(host, world.seedsOf(host))
    })
  }

  private onProposal(by: string): void {
    const { world } = this
    if (this.returns.length === 0) return
    const pending = world.host(by).node?.lazyRingView().pendingRequests ?? []
    const removed = pending.flatMap(({ change }) => getRemovedHosts(change))
    const index = this.returns.findIndex(({ node }) => removed.includes(world.host(node).hostId))
    for (const each of index < 0 ? [] : this.returns.splice(index, 1))
      this.world.after(0, () => restartDuringProposal(this.world, each, by))
  }
}

function restartDuringProposal(
  world: World,
  { node, late, to, after, span }: ReturnTrap,
  proposer: string,
): void {
  const cut = { kind: 'cut', from: [node], to: [proposer], span: after + late } as const
  injectFault(world, cut)
  injectFault(world, { kind: 'lag', from: [proposer], to, by: late, span: after + late })
  injectFault(world, { kind: 'start', nodes: [node] })
  if (span === 0) return
  world.after(after, () => injectFault(world, { kind: 'crash', nodes: [proposer] }))
  world.after(after + span, () => injectFault(world, { kind: 'start', nodes: [proposer] }))
}

function applyTrapEffect(
  world: World,
  what: Exclude<TrapEffect, 'lost disk'>,
  { span, to }: Trap,
  name: string,
): void {
  switch (what) {
    case 'crash':
      injectFault(world, { kind: 'crash', nodes: [name] })
      return world.after(span, () => injectFault(world, { kind: 'start', nodes: [name] }))
    case 'stall':
      return injectFault(world, { kind: 'stall', nodes: [name], span })
    case 'cut off':
      return injectFault(world, { kind: 'partition', sides: [[name]], span })
    case 'late':
      return injectFault(world, { kind: 'lag', from: [name], to, by: span, span })
    case 'slow disk':
      return injectFault(world, { kind: 'slow disk', nodes: [name], maxLatency: span, span })
  }
}

function runMidMoveCrash(world: World, { nodes, by, cancels }: MidMoveCrash): void {
  const request = { kind: 'cancel', ...(cancels !== undefined && { node: cancels }) } as const
  injectFault(world, { kind: 'crash', nodes })
  for (const wait of CANCEL_DELAYS_MS)
    world.after(wait, () => performAction(world, { kind: 'request', by, request }))
  world.after(MID_MOVE_DOWNTIME_MS, () => injectFault(world, { kind: 'start', nodes }))
}
