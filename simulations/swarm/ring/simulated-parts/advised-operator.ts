/**
 * A simulated operator who follows the doctor's advice literally on virtual hosts. The operator
 * inspects the world only to evaluate the condition of a step: whether a node is running or was
 * removed, its disk is lost, or a change is still wanted.
 */
import { getStepCommand, type AdvisedStep } from '../../../../src/base/text/advice.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { recoverRing } from '../../../../src/cluster/changes/recovery/recovery.ts'
import { ringKeys } from '../../../../src/cluster/changes/wire/durable-ring.ts'
import { findBannedNode } from '../../../../src/cluster/record/record.ts'
import { findStopObjections } from '../../../../src/reports/stop-safety.ts'
import { majority } from '../checkers/quorums.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'

/** The cluster that an operator manages. */
export interface OperatorSite {
  readonly world: World
  readonly hosts: readonly VirtualHost[]
  /** Host IDs of agents that are permanently lost and cannot be restarted. */
  readonly lostForGood?: ReadonlySet<string>
  /** Applies a manual fix: frees disk space, repairs the network, or copies a keyring. */
  readonly applyManualFix?: () => void
  /** Whether the agents restarted at new addresses that their peers do not know. */
  readonly moved?: true
}

/**
 * Runs a CLI command against a host's agent.
 * @returns the reason for a rejection, or '' on success
 */
type CommandRunner = (at: VirtualHost, argv: readonly string[]) => Promise<string>

/** The operator waits this long after stopping or replacing a node, so that its peers notice. */
const SETTLE_MS: Millis = 10_000
/** The time from the restart of an agent until the operator installs its keys. */
const KEY_INSTALL_DELAY_MS: Millis = 5000

/** Step conditions that apply only if a node cannot be restarted. */
const UNRECOVERABLE_CONDITIONS: ReadonlySet<AdvisedStep['when']> = new Set([
  'gone',
  'each gone',
  'all gone',
  'most gone',
  'disk gone',
])

/** The nodes that a `start` step names, and those of them that could not be started. */
interface FailedStart {
  readonly nodes: readonly string[]
  readonly lost: readonly string[]
}

/**
 * Whether the nodes that failed to start meet the condition of a fallback step. Any single failure
 * is not enough, because the operator could then remove a healthy node.
 */
function isFallbackDue(step: AdvisedStep, failure: FailedStart | undefined): boolean {
  if (failure === undefined) return false
  const { nodes, lost } = failure
  if (step.when === 'each gone' && step.do === 'replace') return lost.includes(step.node)
  return lost.length >= (step.when === 'most gone' ? majority(nodes.length) : nodes.length)
}

function matchesNameOrId({ name, hostId }: VirtualHost, nameOrId: string): boolean {
  return name === nameOrId || hostId === nameOrId
}

/** The name must be unused, because the checks find the host of an event by its name. */
function pickReplacementName({ hosts }: World, replaced: string): string {
  const used = new Set(hosts.map(({ name }) => name))
  let name = `${replaced.slice(0, 4)}'`
  while (used.has(name)) name += "'"
  return name
}

export class SimulatedOperator {
  private readonly site: OperatorSite
  private readonly runCommand: CommandRunner
  /** The host on which the operator runs `murmur doctor`. */
  host: VirtualHost
  /** Whether the operator executed a last-resort step that may lose data. */
  mayHaveLostData = false
  /** Hosts that the current advice says to leave untouched; bounded by the hosts. */
  private protectedNodes: readonly string[] = []
  /** The most recently stopped host. A `join` step starts a new agent on it. */
  private stopped: VirtualHost | undefined

  constructor(site: OperatorSite, at: VirtualHost, runCommand: CommandRunner) {
    this.site = site
    this.host = at
    this.runCommand = runCommand
  }

  /** Executes the steps of one finding in order. */
  async followSteps(steps: readonly AdvisedStep[]): Promise<void> {
    this.protectedNodes = steps.flatMap((step) => (step.do === 'keep' ? step.nodes : []))
    // Steps can be alternatives: if a node cannot be started, only the first fallback is executed.
    let previousAction: AdvisedStep['do'] | undefined
    let failure: FailedStart | undefined
    for (const step of steps) {
      if (!this.isDue(step, failure, previousAction)) continue
      if (step.loses !== undefined) this.mayHaveLostData = true
      if (step.do === 'start') failure = this.startNodes(step)
      else await this.executeStep(step)
      previousAction = step.do
      const isDryRun = step.do === 'run' && step.argv.includes('--dry-run')
      if (step.do !== 'start' && !isDryRun && UNRECOVERABLE_CONDITIONS.has(step.when))
        failure = undefined
    }
  }

  private isDue(
    step: AdvisedStep,
    failure: FailedStart | undefined,
    previousAction: AdvisedStep['do'] | undefined,
  ): boolean {
    const { when, loses } = step
    if (UNRECOVERABLE_CONDITIONS.has(when)) return isFallbackDue(step, failure)
    switch (when) {
      case undefined:
        return loses === undefined || isFallbackDue(step, failure)
      case 'asks':
        return previousAction === 'replace'
      case 'running':
        return step.do === 'reconnect' && step.nodes.some((name) => this.isRunning(name))
      case 'moved':
      case 'all moved':
        return this.site.moved === true
      default:
        return when !== 'unwanted' && when !== 'late'
    }
  }

  private isRunning(nameOrId: string): boolean {
    return this.site.hosts.some(
      (host) => matchesNameOrId(host, nameOrId) && host.node !== undefined,
    )
  }

  private async executeStep(step: Exclude<AdvisedStep, { do: 'start' }>): Promise<void> {
    const { world, hosts, applyManualFix } = this.site
    switch (step.do) {
      case 'stop':
        this.stop(step.node)
        return
      case 'replace': {
        const replacement = world.add(pickReplacementName(world, step.node), {
          ...(step.dc !== undefined && { dc: step.dc }),
          ...(step.rack !== undefined && { rack: step.rack }),
          tieBreaker: step.tokens === 0,
        })
        replacement.replaces = step.node
        world.start(replacement, [this.host.address])
        await world.runAsync(SETTLE_MS)
        return
      }
      case 'join': {
        const host = assertDefined(this.stopped, 'a host that was stopped')
        world.loseDisk(host)
        world.start(host, [this.host.address])
        return
      }
      case 'run': {
        const at = hosts.find(({ name }) => name === step.on) ?? this.host
        // From now on, follow the advice of that agent.
        if (step.argv.join(' ') === 'murmur doctor') this.host = at
        const others = hosts.filter((host) => host !== at).map(({ address }) => address)
        const argv = getStepCommand(step) ?? []
        const expanded = argv.flatMap((arg) => (arg.startsWith('HOST:PORT') ? others : [arg]))
        const rejection = await this.runCommand(at, expanded)
        if (rejection !== '') throw new Error(`refused: ${step.argv.join(' ')}: ${rejection}`)
        return
      }
      case 'reconnect':
      case 'copy keyring':
      case 'mend':
        applyManualFix?.()
        return
      case 'restart':
        this.restart(step)
        return
      case 'read':
        this.recover(step.section)
        return
      case 'wait':
      case 'keep':
        return
    }
  }

  private startNodes({
    nodes,
    at,
  }: Extract<AdvisedStep, { do: 'start' }>): FailedStart | undefined {
    // An agent named by `at` has lost its data directory, so it cannot be restarted.
    const lost = at === undefined ? nodes.filter((name) => !this.start(name)) : nodes
    return lost.length === 0 ? undefined : { nodes, lost }
  }

  /** @returns whether the node keeps running. The agent of a removed node exits again at once. */
  private start(nameOrId: string): boolean {
    const { world, hosts, lostForGood } = this.site
    const matching = hosts.filter((host) => matchesNameOrId(host, nameOrId))
    for (const host of matching)
      if (host.node === undefined && lostForGood?.has(host.hostId) !== true)
        world.start(host, world.seedsOf(host))
    const remaining = matching.filter((host) => !this.isRemoved(host))
    if (remaining.length === 0) return matching.length === 0
    return remaining.every(({ node }) => node !== undefined)
  }

  private isRemoved({ hostId }: VirtualHost): boolean {
    const record = this.host.node?.record?.record
    const banned = record && findBannedNode(record, hostId)
    return banned !== undefined && banned.as !== 'left'
  }

  private stop(nameOrId: string): void {
    if (this.protectedNodes.includes(nameOrId))
      throw new Error(`${nameOrId} was to be left as it is`)
    const { world } = this.site
    const named = world.hosts.filter(({ name }) => name === nameOrId)
    // A removed agent exits by itself, and the others report it for a while longer.
    const host = assertDefined(
      named.find(({ node }) => node !== undefined) ?? named.find((each) => this.isRemoved(each)),
      `${nameOrId}, which runs or was removed`,
    )
    if (host.node !== undefined) world.crash(host)
    this.stopped = host
    if (this.host === host)
      this.host = assertDefined(
        world.hosts.find(({ node }) => node !== undefined),
        'a host that runs',
      )
    world.run(SETTLE_MS)
  }

  private restart({
    node: nameOrId,
    halts,
    flags = [],
  }: Extract<AdvisedStep, { do: 'restart' }>): void {
    const { world } = this.site
    const host = assertDefined(
      world.hosts.find(({ name }) => name === nameOrId),
      nameOrId,
    )
    const node = assertDefined(host.node, `${nameOrId}, which runs`)
    if (!halts && findStopObjections(node.view(world.now), node.ringView()).length > 0) return
    this.stop(nameOrId)
    // Keys are installed on a running agent; all other settings are fixed before it starts.
    const isKeyed = flags.includes('--keyring')
    if (!isKeyed) this.site.applyManualFix?.()
    world.start(host, world.seedsOf(host))
    if (!isKeyed) return
    world.run(KEY_INSTALL_DELAY_MS)
    this.site.applyManualFix?.()
  }

  /**
   * Follows a recovery section of the runbook: the survivors (one or all of the nodes that still
   * vote) recover the ring, and the other nodes rejoin with empty disks.
   */
  private recover(section: string): void {
    const { world, lostForGood } = this.site
    this.mayHaveLostData = true
    const live = world.hosts.filter(({ node }) => node !== undefined)
    const members = new Set(this.host.node?.record?.record.members.map(({ hostId }) => hostId))
    const voters = live.filter(
      ({ node, hostId }) => members.has(hostId) && node?.lazyRingView().votes === true,
    )
    const survivors = section === 'voter.mute' ? voters.slice(0, 1) : voters
    const first = assertDefined(survivors[0], 'a survivor')
    const record = assertDefined(first.node?.record, 'a record of a survivor')
    for (const host of live) world.crash(host)
    const ids = survivors.map(({ hostId }) => hostId)
    const recovery = recoverRing(record, ids)
    if (recovery.kind === 'refused') throw new Error(recovery.why)
    for (const host of survivors) {
      host.disk.set(ringKeys.record, recovery.encoded.bytes)
      world.start(host, [])
    }
    for (const host of live) {
      if (survivors.includes(host) || lostForGood?.has(host.hostId) === true) continue
      world.loseDisk(host)
      world.start(host, [first.address])
    }
    this.host = first
  }
}
