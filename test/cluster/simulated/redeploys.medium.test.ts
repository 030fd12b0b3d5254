/**
 * Randomized test in which instances of a service, some ephemeral and some with disks, are
 * redeployed, killed and paused while competing for one lock. It checks mutual exclusion, that
 * fencing tokens increase even across rings, and that all instances end up in one ring.
 */
import { expect, test } from '@jest/globals'
import { Random } from '../../../src/base/random.ts'
import { Node } from '../../../src/node/node.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { sample } from '../../harness/soak.ts'

const STEPS = 12
/**
 * Long enough for dead members to be removed, and for a new ring to wait out the previous ring's
 * leases.
 */
const RECOVERY_TIMEOUT_MS = 60_000
const MAX_HOLD_MS = 300

interface Holder {
  readonly host: VirtualHost
  readonly node: Node | undefined
  readonly claim: number
}

class RedeployScenario {
  readonly world: World
  readonly problems: string[] = []
  private readonly random: Random
  private readonly instances: readonly VirtualHost[]
  private readonly durable: ReadonlySet<VirtualHost>
  private readonly holders = new Set<Holder>()
  private lastRequestId = 0
  private lastFencingToken = 0
  grants = 0

  constructor(seed: number) {
    this.random = Random.from(seed).fork('redeploys')
    this.world = new World({
      seed,
      expect: 3,
      make: (options, now, host) =>
        new Node({ ...options, ephemeral: !this.durable.has(host) }, now),
    })
    const { world, random } = this
    const count = random.pick([3, 3, 4, 5])
    this.instances = Array.from({ length: count }, (_, index) => world.add(`n${index + 1}`))
    // Instances with disks are a minority, so a quorum never depends on them.
    this.durable = new Set(random.int(3) === 0 ? this.instances.slice(0, 1) : [])
    world.onEvent = ({ by, event }) => {
      const host = world.host(by)
      if (event.kind === 'lock.granted') this.onGranted(host, event.claim, event.token)
      if (event.kind === 'lock.lost' || event.kind === 'lock.released')
        this.onLockEnded(event.claim)
    }
    world.onStep = () => this.checkMutualExclusion()
  }

  private onGranted(host: VirtualHost, requestId: number, token: number): void {
    const { world } = this
    this.grants++
    if (token <= this.lastFencingToken)
      this.problems.push(`${world.now}: token ${token} after ${this.lastFencingToken}`)
    this.lastFencingToken = token
    const holder = { host, node: host.node, claim: requestId }
    this.holders.add(holder)
    world.after(this.random.between(0, MAX_HOLD_MS), () => {
      if (host.node !== holder.node || host.node === undefined) return
      this.onLockEnded(requestId)
      world.sendCommand(host, { kind: 'lock.release', claims: [requestId] })
      this.requestLock(host)
    })
  }

  private onLockEnded(requestId: number): void {
    for (const holder of this.holders) if (holder.claim === requestId) this.holders.delete(holder)
  }

  /** Paused holders are ignored, because they cannot act on the lock. */
  private checkMutualExclusion(): void {
    for (const holder of this.holders)
      if (holder.host.node !== holder.node) this.holders.delete(holder)
    if (this.holders.size < 2) return
    const activeHolders = [...this.holders].filter(({ host }) => {
      const now = this.world.now * 1000
      return host.pausedUntil <= now && !host.hasBacklog && host.dueAt > now
    })
    if (activeHolders.length > 1)
      this.problems.push(
        `${this.world.now}: ${activeHolders.map(({ host }) => host.name).join(' and ')}`,
      )
  }

  private requestLock(host: VirtualHost): void {
    const claims = [{ claim: ++this.lastRequestId, name: 'job', note: '' }]
    this.world.sendCommand(host, { kind: 'lock.acquire', claims })
  }

  private start(host: VirtualHost): void {
    if (host.node !== undefined) return
    if (host.startCount > 0 && !this.durable.has(host)) this.world.loseDisk(host)
    const seeds = this.instances.filter((other) => other !== host).map(({ address }) => address)
    this.world.start(host, seeds)
    this.requestLock(host)
  }

  /** Shuts an instance down gracefully, as the agent does, and restarts it later. */
  private redeploy(host: VirtualHost, downtimeMs: number): void {
    const { world } = this
    const { node } = host
    if (node === undefined) return
    world.sendCommand(host, { kind: 'lock.end' })
    if (!this.durable.has(host))
      world.sendCommand(host, {
        kind: 'intend',
        change: { kind: 'leave', hostId: node.self, force: true },
      })
    const isDecommissioned = (): boolean =>
      node.record?.record.banned.some(({ hostId }) => hostId === node.self) ?? true
    const leaveWhenDecommissioned = (remainingMs: number): void => {
      if (host.node !== node) return
      if (remainingMs > 0 && !this.durable.has(host) && !isDecommissioned())
        world.after(100, () => leaveWhenDecommissioned(remainingMs - 100))
      else world.sendCommand(host, { kind: 'leave' })
    }
    leaveWhenDecommissioned(3000)
    world.after(4000 + downtimeMs, () => this.start(host))
  }

  private kill(host: VirtualHost, downtimeMs: number): void {
    this.world.crash(host)
    this.world.after(downtimeMs, () => this.start(host))
  }

  /** Returns whether all instances share one ring that has no other members. */
  private isConverged(): boolean {
    const { instances } = this
    const { digest, record } = instances[0]?.node?.record ?? {}
    return (
      record?.members.length === instances.length &&
      instances.every(
        ({ node }) =>
          node?.record?.digest === digest &&
          record.members.some(({ hostId }) => hostId === node?.self),
      )
    )
  }

  private step(): void {
    const { world, random, instances } = this
    const downtimeMs = random.pick([0, 500, 3000, 15_000])
    const target = random.pick(instances)
    const isConverged = this.isConverged()
    // Wait for convergence: instances with disks would keep a ring that has lost its quorum.
    if (this.durable.size > 0 && !isConverged) return
    switch (this.durable.size > 0 ? 2 + random.int(6) : random.int(8)) {
      case 0:
        for (const host of instances) if (!this.durable.has(host)) this.kill(host, downtimeMs)
        return
      case 1:
        for (const host of instances) this.redeploy(host, downtimeMs)
        return
      case 2:
      case 3:
        return this.kill(target, downtimeMs)
      case 4:
        // Pause one instance at a time. Several could be removed as dead and then continue as a
        // separate ring.
        if (isConverged) {
          world.stall(target, 60_000)
          world.run(62_000)
        }
        return
      default:
        return this.redeploy(target, downtimeMs)
    }
  }

  run(): void {
    const { world, random, instances } = this
    for (const host of instances) this.start(host)
    world.run(random.between(0, 20_000))
    for (let step = 0; step < STEPS && this.problems.length === 0; step++) {
      this.step()
      world.run(random.pick([20, 300, 5000, 25_000]) * random.between(0.5, 1.5))
    }
    if (world.until(() => this.isConverged(), RECOVERY_TIMEOUT_MS + 30_000) === undefined)
      this.problems.push(
        `no ring: ${instances.map(({ node }) => node?.record?.record.epoch).join()}`,
      )
    const { grants } = this
    if (world.until(() => this.grants > grants + 5, RECOVERY_TIMEOUT_MS) === undefined)
      this.problems.push('nobody has the lock')
  }
}

test.each(Array.from({ length: sample(12, 1) }, (_, index) => index + 1))(
  'random redeploys preserve mutual exclusion and end in one ring (seed %i)',
  (seed) => {
    const redeploys = new RedeployScenario(seed)
    redeploys.run()
    expect(redeploys.problems).toEqual([])
  },
)
