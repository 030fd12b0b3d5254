/**
 * Somebody who does at night what the doctor says, word by word, at virtual hosts. Only what a step leaves open is
 * decided by how things are: whether a node runs, whether its disk is gone, whether a change is still wanted.
 */
import { getStepCommand, type AdvisedStep } from '../../src/base/advice.js'
import { assertDefined } from '../../src/base/assert.js'
import { recoverRing } from '../../src/cluster/changes/recovery.js'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import { findStopObjections } from '../../src/cluster/reports/stop-safety.js'
import type { VirtualHost } from '../host.js'
import type { World } from '../world.js'

/** What an operator looks after. */
export interface Site {
  readonly world: World
  readonly hosts: readonly VirtualHost[]
  /** What is found to be gone for good, by host id: such an agent cannot be started again. */
  readonly gone?: ReadonlySet<string>
  /** Carries out what is done by hand: frees a disk, mends a network, copies a keyring. */
  readonly mend?: () => void
  /** Whether the agents came back at other addresses than the others know. */
  readonly moved?: true
}

/** Types a command at the agent of a host. @returns why it was refused, '' where it was not */
type Typing = (at: VirtualHost, argv: readonly string[]) => Promise<string>

/** The cases in which something cannot be started again. */
const GONE: ReadonlySet<AdvisedStep['when']> = new Set([
  'gone',
  'each gone',
  'all gone',
  'most gone',
  'disk gone',
])

function isCalled({ name, hostId }: VirtualHost, called: string): boolean {
  return name === called || hostId === called
}

export class Operator {
  private readonly site: Site
  private readonly type: Typing
  /** The host at which advice is asked for. */
  at: VirtualHost
  /** Whether a step was taken that may lose data, as a last resort. */
  lost = false
  /** Hosts that the advice of the hour wants left alone; bounded by the hosts. */
  private kept: readonly string[] = []
  /** The host that was stopped last: a new agent is started there. */
  private stopped: VirtualHost | undefined

  constructor(site: Site, at: VirtualHost, type: Typing) {
    this.site = site
    this.at = at
    this.type = type
  }

  /** Takes the steps of one finding in their order. */
  async follow(steps: readonly AdvisedStep[]): Promise<void> {
    this.kept = steps.flatMap((step) => (step.do === 'keep' ? step.nodes : []))
    // What is not to be had any more leads to the next way, and one way is enough.
    let before: AdvisedStep['do'] | undefined
    let isGone = false
    for (const step of steps) {
      if (!this.isDue(step, isGone, before)) continue
      if (step.loses !== undefined) this.lost = true
      const isDone = await this.take(step)
      before = step.do
      isGone = step.do === 'start' ? !isDone : isGone && !GONE.has(step.when)
    }
  }

  private isDue(
    step: AdvisedStep,
    isGone: boolean,
    before: AdvisedStep['do'] | undefined,
  ): boolean {
    const { when, loses } = step
    if (GONE.has(when)) return isGone
    switch (when) {
      case undefined:
        return loses === undefined || isGone
      case 'asks':
        return before === 'replace'
      case 'running':
        return step.do === 'reconnect' && step.nodes.some((name) => this.runs(name))
      case 'moved':
      case 'all moved':
        return this.site.moved === true
      default:
        return when !== 'unwanted' && when !== 'late'
    }
  }

  private runs(called: string): boolean {
    return this.site.hosts.some((host) => isCalled(host, called) && host.node !== undefined)
  }

  /** @returns false where it is not possible, because a disk is gone */
  private async take(step: AdvisedStep): Promise<boolean> {
    const { world, hosts, mend } = this.site
    switch (step.do) {
      case 'start':
        // Such an agent has lost the directory.
        return step.at === undefined && step.nodes.map((name) => this.start(name)).every(Boolean)
      case 'stop':
        this.stop(step.node)
        return true
      case 'replace': {
        const fresh = world.add(`${step.node.slice(0, 4)}'`, {
          ...(step.dc !== undefined && { dc: step.dc }),
          ...(step.rack !== undefined && { rack: step.rack }),
        })
        fresh.replaces = step.node
        world.start(fresh, [this.at.address])
        await world.flow(10_000)
        return true
      }
      case 'join': {
        const host = assertDefined(this.stopped, 'a host that was stopped')
        world.loseDisk(host)
        world.start(host, [this.at.address])
        return true
      }
      case 'run': {
        const at = hosts.find(({ name }) => name === step.on) ?? this.at
        // What another agent says counts from now on.
        if (step.argv.join(' ') === 'murmur doctor') this.at = at
        const others = hosts.filter((host) => host !== at).map(({ address }) => address)
        const argv = getStepCommand(step) ?? []
        const typed = argv.flatMap((word) => (word.startsWith('HOST:PORT') ? others : [word]))
        const refused = await this.type(at, typed)
        if (refused !== '') throw new Error(`refused: ${step.argv.join(' ')}: ${refused}`)
        return true
      }
      case 'reconnect':
      case 'copy keyring':
        mend?.()
        return true
      case 'mend':
        mend?.()
        return true
      case 'restart':
        this.restart(step)
        return true
      case 'read':
        this.recover(step.section)
        return true
      case 'wait':
      case 'keep':
        return true
    }
  }

  private start(called: string): boolean {
    const { world, hosts, gone } = this.site
    const meant = hosts.filter((host) => isCalled(host, called))
    for (const host of meant)
      if (host.node === undefined && gone?.has(host.hostId) !== true)
        world.start(host, world.seedsOf(host))
    return meant.every(({ node }) => node !== undefined)
  }

  private stop(called: string): void {
    if (this.kept.includes(called)) throw new Error(`${called} was to be left as it is`)
    const { world } = this.site
    const host = assertDefined(
      world.hosts.find(({ name, node }) => name === called && node !== undefined),
      `${called}, which runs`,
    )
    world.crash(host)
    this.stopped = host
    if (this.at === host)
      this.at = assertDefined(
        world.hosts.find(({ node }) => node !== undefined),
        'a host that runs',
      )
    world.run(10_000)
  }

  private restart({
    node: called,
    halts,
    flags = [],
  }: Extract<AdvisedStep, { do: 'restart' }>): void {
    const { world } = this.site
    const host = assertDefined(
      world.hosts.find(({ name }) => name === called),
      called,
    )
    const node = assertDefined(host.node, `${called}, which runs`)
    if (!halts && findStopObjections(node.view(world.now), node.ringView()).length > 0) return
    this.stop(called)
    // Keys are given to an agent that runs, all other settings before its start.
    const isKeyed = flags.includes('--keyring')
    if (!isKeyed) this.site.mend?.()
    world.start(host, world.seedsOf(host))
    if (!isKeyed) return
    world.run(5000)
    this.site.mend?.()
  }

  /** The section of the runbook: the newest one, or all that still vote, go on alone, and the others join them anew. */
  private recover(section: string): void {
    const { world, gone } = this.site
    this.lost = true
    const live = world.hosts.filter(({ node }) => node !== undefined)
    const members = new Set(this.at.node?.record?.record.members.map(({ hostId }) => hostId))
    const votes = live.filter(
      ({ node, hostId }) => members.has(hostId) && node?.ringView().votes === true,
    )
    const survivors = section === 'voter.mute' ? votes.slice(0, 1) : votes
    const [first] = survivors
    const held = assertDefined(first?.node?.record, 'a record of a survivor')
    for (const host of live) world.crash(host)
    const ids = survivors.map(({ hostId }) => hostId)
    const made = recoverRing(held, ids)
    if (made.kind === 'refused') throw new Error(made.why)
    for (const host of survivors) {
      host.disk.set(ringKeys.record, made.sealed.bytes)
      world.start(host, [])
    }
    const seeds = [assertDefined(first, 'a survivor').address]
    for (const host of live) {
      if (survivors.includes(host) || gone?.has(host.hostId) === true) continue
      world.loseDisk(host)
      world.start(host, seeds)
    }
    this.at = assertDefined(first, 'a survivor')
  }
}
