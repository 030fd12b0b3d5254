/** Plays the operator and the agents' shutdown in a scenario that has a ring. */
import type { Millis } from '../../src/base/machine.ts'
import { describeChange, type RingChange } from '../../src/cluster/change-request.ts'
import { findRingMember } from '../../src/cluster/record/record.ts'
import type { NodeEvent } from '../../src/node/node.ts'
import type { VirtualHost } from './host.ts'
import type { PlannedRing } from './scenario.ts'
import type { World } from './world.ts'

/** A request that the agents refused, and that the operator made again with this flag. */
export interface Override {
  readonly flag: 'force' | 'accept-data-loss'
  /** The change, as a noun phrase. */
  readonly change: string
  /** Why the agents refused it. */
  readonly reason: string
}

interface OperatorRequest {
  readonly by: VirtualHost
  readonly change: Extract<RingChange, { kind: 'leave' | 'remove' }>
  isOverridden: boolean
  /** Set once the agent has accepted the request. */
  id?: string
}

const RETRY_INTERVAL_MS: Millis = 250

/**
 * Requests the decommissions and the removal. A joining node makes its own request.
 *
 * Only the agents judge a request. The operator repeats a refused decommission as long as a join may
 * still make it possible, and overrides any other refusal.
 */
export class ScenarioOperator {
  /** At most one per request. */
  readonly overrides: Override[] = []
  private readonly world: World
  private readonly ring: PlannedRing
  private readonly requests: readonly OperatorRequest[]
  /** The request that is being submitted, which the resulting events do not name. */
  private current: OperatorRequest | undefined

  /** Keeps the world's event listener. */
  constructor(world: World, ring: PlannedRing) {
    this.world = world
    this.ring = ring
    this.requests = listRequests(world, ring)
    world.after(ring.requestedAt - world.now, () => {
      for (const request of this.requests) this.submit(request)
    })
    const { onEvent } = world
    world.onEvent = (entry) => {
      onEvent(entry)
      this.handleEvent(entry.event, world.host(entry.by))
    }
  }

  private submit(request: OperatorRequest): void {
    const { by, change, isOverridden } = request
    this.current = request
    this.world.sendCommand(by, {
      kind: 'intend',
      change:
        change.kind === 'leave'
          ? { ...change, force: isOverridden }
          : { ...change, loseData: isOverridden },
    })
    this.current = undefined
  }

  private handleEvent(event: NodeEvent, host: VirtualHost): void {
    const { world } = this
    // An agent leaves gossip once it has handed over its ranges.
    if (event.kind === 'ring.decommissioned')
      world.after(0, () => world.sendCommand(host, { kind: 'leave' }))
    if (event.kind === 'command.refused' && event.command === 'intend')
      this.handleRefusal(this.current, event.reason)
    if (event.kind === 'ring.intended' && this.current !== undefined) this.current.id = event.id
    if (event.kind === 'ring.changed') this.repeatRefusedRequests(host)
  }

  /** The voters refuse requests that are impossible only together. The agent then knows why. */
  private repeatRefusedRequests(host: VirtualHost): void {
    const settled = host.node?.record?.record.settled ?? []
    for (const request of this.requests.filter(({ by }) => by === host)) {
      if (!settled.some(({ id, outcome }) => id === request.id && outcome === 'refused')) continue
      delete request.id
      this.world.after(0, () => this.submit(request))
    }
  }

  private handleRefusal(request: OperatorRequest | undefined, reason: string): void {
    const record = request?.by.node?.record?.record
    if (request === undefined || record === undefined || request.isOverridden) return
    const { world } = this
    const isLeave = request.change.kind === 'leave'
    const isJoinPending = this.ring.joining.some(
      (name) => findRingMember(record, world.host(name).hostId)?.state !== 'normal',
    )
    if (isLeave && isJoinPending) return world.after(RETRY_INTERVAL_MS, () => this.submit(request))
    request.isOverridden = true
    const change = describeChange(request.change, record)
    this.overrides.push({ flag: isLeave ? 'force' : 'accept-data-loss', change, reason })
    world.after(0, () => this.submit(request))
  }
}

function listRequests(world: World, { leaving, dead, operator }: PlannedRing): OperatorRequest[] {
  const requests = leaving
    .map((name) => world.host(name))
    .map((by): OperatorRequest => {
      return { by, change: { kind: 'leave', hostId: by.hostId, force: false }, isOverridden: false }
    })
  if (dead.length === 0) return requests
  const hostIds = dead.map((name) => world.host(name).hostId).sort()
  const change = { kind: 'remove', hostIds, loseData: false } as const
  return [...requests, { by: world.host(operator), change, isOverridden: false }]
}
