/**
 * Runs a scenario of ring changes in two phases, with clients at work. In the first faults happen, and the invariants
 * must hold at every moment. In the second there are none: all live nodes must agree on the ring, every acknowledged row
 * must be readable, and repair must make all replicas equal.
 */
import { assertDefined } from '../../src/base/assert.js'
import type { Millis } from '../../src/base/machine.js'
import { withDefaults } from '../../src/base/settings.js'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.js'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.js'
import { ringSettings } from '../../src/cluster/ring-settings.js'
import { Random } from '../../src/base/random.js'
import type { ConsistencyLevel } from '../../src/base/consistency-level.js'
import type { Entry } from '../../src/rows/storage.js'
import { getClusterId, type RingRecord } from '../../src/cluster/record/record.js'
import type { ObsoleteRange } from '../../src/cluster/ring-event.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { RunOutcome } from '../run.js'
import type { VirtualHost } from '../host.js'
import type { Transcript } from '../transcript.js'
import { World } from '../world.js'
import { Advised } from './advised.js'
import { isSalvageable, setClocks, tidyUp } from './operator.js'
import { Clients } from './clients.js'
import { KEYSPACE } from './keyspace.js'
import { playPrelude } from './prelude.js'
import { RingChecks } from './ring-checks.js'
import { DataNode, type DataNodeOptions } from './data-node.js'
import {
  createWish,
  perform,
  type Policies,
  type RingAct,
  type RingScenario,
  type RingStep,
} from './ring-scenario.js'
import type { RingCount, RingCounts } from './ring-counts.js'
import { applyRowFault, isRowFault } from './row-faults.js'
import type { Saved } from './saved-rows.js'
import { VirtualPromises } from './virtual-promises.js'
import { Traps } from './traps.js'

export interface RingOutcome extends Omit<RunOutcome, 'counts' | 'measures'> {
  readonly counts: RingCounts
  readonly seconds: number
  readonly nodeHours: number
  readonly agreedAfter: Millis | null
}

/** The time to found a ring. */
const FOUNDING: Millis = 20_000
/** The time to agree in the second phase, and after that for each change that has had to wait. */
const CALM: Millis = 120_000
/** The time without agreement after which an operator does something. */
const ROUND: Millis = 8000
/** The time after which a supervisor restarts an agent. */
const SUPERVISED: Millis = 1000
/** The time between two checks of all floors. */
const LOOK: Millis = 500
/** The mean time between rounds of repair while the run only waits. */
const LEISURELY: Millis = 10_000
/** The most attempts to remove dead members, which takes one after the other. */
const REMOVALS = 8
/** The most findings of the doctor to follow, and the time in which the advice of each shows. */
const ADVICE = 12
const SETTLING: Millis = 30_000
/** The most attempts to upgrade, which fail while some agent is still old. */
const UPGRADES = 8
/** The time to read all rows. Single reads may fail where disks are slow or ranges move. */
const READING: Millis = 60_000
/** The time between two attempts to take a snapshot. */
const AGAIN: Millis = 1000
/** The time to repair, in which each node leads some rounds for each piece. */
const REPAIRING: Millis = 120_000
/** The time to repair rows that were stamped ahead. Clocks jump by less than this. */
const AHEAD: Millis = 1_200_000
/** The time after which a round that is under way has ended, even on the slowest disks. */
const ROUNDS_END: Millis = 30_000
/** The time in which all replicas answer a write, even on the slowest disks. */
const ANSWER: Millis = 10_000
/** Rows of other owners are deleted soon, so that it would show if that were too soon. */
const HASTY = withDefaults(ringSettings, { dropGrace: 1000 })

/** Runs a scenario to its end. @param hasty whether to end soon after the first violation */
export function runRing(
  scenario: RingScenario,
  seed: number,
  hasty = false,
  transcript?: Transcript,
): Promise<RingOutcome> {
  const run = new RingRun(scenario, seed)
  transcript?.listen(run.world, () => run.checks.violations.length > 0)
  return run.run(hasty)
}

export class RingRun {
  private readonly scenario: RingScenario
  private readonly seed: number
  readonly world: World
  readonly checks: RingChecks
  private readonly clients: Clients
  /** The host ids that found the ring. Others join, also a founder with a new disk. Bounded by the scenario. */
  private readonly founders = new Set<HostId>()
  private readonly traps: Traps
  /** Names of the nodes that still run an older build; bounded by the scenario. */
  private readonly released: Set<string>
  private readonly promises = new VirtualPromises()
  private readonly advised: Advised
  private nodeMillis = 0
  /** Whether to end soon after the first violation. */
  private isHasty = false
  /** Whether the run only waits for late messages or for a time. */
  private isWaiting = false
  private isCalm = false
  private began: Millis = 0

  constructor(scenario: RingScenario, seed: number) {
    this.scenario = scenario
    this.seed = seed
    this.released = new Set(scenario.released?.map(({ name }) => name))
    const random = Random.from(seed).fork('data')
    const checks = new RingChecks(
      () => this.world.hosts,
      () => this.world.now,
      [...new Set(scenario.nodes.map(({ dc }) => dc))].sort(),
    )
    this.checks = checks
    this.world = new World({
      seed,
      links: scenario.links,
      expect: scenario.founders,
      tokens: scenario.tokens,
      keepsData: true,
      make: (options, now, host) => {
        const { life } = host
        const keeping = {
          life,
          rows: checks.rowsOf(options.hostId),
          latency: () => Math.max(scenario.disk, host.writes),
          engine: scenario.engine ?? {},
          random: random.fork(`${host.name} ${life}`),
          isReleased: this.released.has(host.name),
          repairs: this.pause,
          outside: this.outside,
          count: (what: RingCount, more?: number) => checks.count(what, more),
          onEarlier: () => checks.foundEarlier(host),
          onProved: () => checks.lookAtFloors(true),
          onCut: (what: string) => checks.broken('connections', host, `gives up ${what}`),
          onScanned: (rows: number) => checks.scanned(host, rows),
          onCopied: (piece: string) => checks.copied(host, piece),
          onSaid: (bytes: Uint8Array) => checks.said(host, bytes),
          onDropped: (spare: ObsoleteRange, gone: readonly Entry[], record?: RingRecord) =>
            checks.dropped(host, spare, gone, record),
          stir: () => this.promises.stir(host.name, () => this.flush(host)),
        }
        const expect = this.founders.has(options.hostId) ? scenario.founders : 0
        const features = this.released.has(host.name) ? 1 : this.features
        const { joinerTimeout = HASTY.joinerPatience, ephemeral = false } = scenario.policies ?? {}
        const timeouts = { ...HASTY, joinerPatience: joinerTimeout }
        return new DataNode(
          { ...options, expect, features, ephemeral, ringSettings: timeouts },
          keeping,
          now,
        )
      },
    })
    this.world.promises = () => this.promises.settle()
    checks.history.forgets = scenario.repairs !== undefined
    checks.isUnattended = scenario.policies !== undefined
    checks.isOutside = scenario.outside !== undefined
    this.clients = new Clients(
      this.world,
      checks.history,
      checks,
      random.fork('clients'),
      scenario.load,
    )
    this.advised = new Advised(this.world, () => checks.count('advice followed'))
    this.traps = new Traps(this.world, (host) => checks.loses(host, 'lost'))
    this.world.onStep = (host) => checks.look(host)
    this.world.onTold = ({ by, event }) => {
      checks.told(this.world.host(by), event)
      this.traps.told(by, event)
      if (event.kind === 'store.failed') this.supervise(by)
    }
  }

  async run(hasty: boolean): Promise<RingOutcome> {
    const { world, scenario, clients, checks } = this
    this.isHasty = hasty
    await this.found()
    await this.configure(scenario.policies?.settings ?? {})
    await this.age()
    const from = (this.began = world.now)
    for (const { name, until } of scenario.released ?? [])
      world.after(until, () => this.exchange(name))
    clients.begin()
    if (scenario.repairs !== undefined) this.watchMarks()
    if (scenario.steps.some(isSetting)) this.watchWishes()
    for (const { at, act } of scenario.steps) {
      await this.pass(from + at - world.now)
      if (this.isOver) return this.outcome(null)
      this.prepare(act)
      if (act.kind === 'ambush' || act.kind === 'trap' || act.kind === 'return') this.traps.set(act)
      else if (isRowFault(act)) applyRowFault(world, checks, act)
      else perform(world, act)
    }
    await this.pass(from + scenario.trouble - world.now)
    if (this.isOver) return this.outcome(null)
    this.traps.disarm()
    clients.stop()
    if (scenario.policies !== undefined) {
      await this.awaitPolicies(scenario.policies)
      return this.outcome(null)
    }
    await this.absence()
    return this.outcome(await this.calm())
  }

  /** Does what the promises of a node have asked for. */
  private flush(host: VirtualHost): void {
    const { node } = host
    if (node instanceof DataNode && node.isWanting)
      this.world.drive(host, (_, now) => node.flush(now))
  }

  private get isOver(): boolean {
    return this.isHasty && this.checks.violations.length > 0
  }

  private async found(): Promise<void> {
    const { world, scenario, checks } = this
    const hosts = scenario.nodes.map(({ name, dc, rack }) => world.add(name, { dc, rack }))
    const founders = hosts.slice(0, scenario.founders)
    for (const { hostId } of founders) this.founders.add(hostId)
    for (const host of hosts) host.writes = scenario.writes
    // A founder with a wrong clock has it from its first start on.
    for (const { at, act } of scenario.steps)
      if (at === 0 && act.kind === 'wall') perform(world, act)
    for (const host of founders) world.start(host, world.seedsOf(host))
    const [first] = founders
    await world.flowUntil(() => founders.every(({ node }) => node?.record !== undefined), FOUNDING)
    if (first?.node?.record === undefined) {
      checks.broken('liveness', world.host('n1'), 'no agreement on a first record')
      return
    }
    world.tell(first, { kind: 'intend', wish: createWish(world, KEYSPACE, scenario.copies) })
    const isDone = (): boolean => founders.every(({ node }) => hasKeyspace(node))
    if ((await world.flowUntil(isDone, FOUNDING)) === undefined)
      checks.broken('liveness', first, 'no agreement on a first keyspace')
  }

  private async configure(settings: Policies['settings']): Promise<void> {
    const { world } = this
    const [first] = world.live
    const entries = Object.entries(settings)
    if (first === undefined || entries.length === 0) return
    for (const [name, value] of entries)
      world.tell(first, { kind: 'intend', wish: { kind: 'configure', name, value } })
    await this.pass(ROUND)
  }

  /** Checks that the automatic policies finish without an operator. */
  private async awaitPolicies({ within }: Policies): Promise<void> {
    const { world, checks } = this
    const unfinished = (): string[] =>
      checks.newest === undefined ? [] : checks.policies.findUnfinished(checks.newest)
    await world.flowUntil(() => this.isOver || unfinished().length === 0, within, ROUND)
    for (const what of unfinished())
      checks.broken('policies', world.host('n1'), `${what} after ${within} ms without faults`)
  }

  /** Lets the ring have been through what the scenario says. */
  private async age(): Promise<void> {
    const { world, checks } = this
    const { past = {} } = this.scenario
    const { settings, death } = past
    await playPrelude(world, past, () => world.flowUntil(() => agree(world), FOUNDING))
    const founders = world.live
    const [first] = founders
    if (settings !== undefined && first?.node?.record !== undefined) {
      const held = withSettings(first.node.record, settings)
      for (const host of founders) {
        world.crash(host)
        host.disk.set(ringKeys.record, held.bytes)
      }
      checks.began(held)
      for (const host of founders) world.start(host, world.seedsOf(host))
      await world.flowUntil(() => agree(world), FOUNDING)
    }
    if (death === undefined || first === undefined) return
    const wish = { kind: 'configure', name: 'autoReplace', value: 'true' } as const
    world.tell(first, { kind: 'intend', wish })
    await this.wait(ROUND)
    world.crash(world.host(death.node))
    await this.wait(death.ago)
  }

  /** Restarts an agent that has stopped because its disk failed. */
  private supervise(name: string): void {
    const { world, checks } = this
    const host = world.host(name)
    checks.count('writes refused')
    if (host.node?.running === true) return
    world.crash(host)
    const { life } = host
    world.after(SUPERVISED, () => {
      if (host.node === undefined && host.life === life) world.start(host, world.seedsOf(host))
    })
  }

  private watchWishes(): void {
    this.checks.lookForLate()
    this.world.after(LOOK, () => this.watchWishes())
  }

  private watchMarks(): void {
    this.checks.lookAtFloors(false)
    this.world.after(LOOK, () => this.watchMarks())
  }

  /** The mean time between two rounds of repair that a node leads; undefined without repair. */
  private get pause(): (() => Millis) | undefined {
    const { repairs } = this.scenario
    return repairs === undefined ? undefined : () => (this.isWaiting ? LEISURELY : repairs)
  }

  private get outside(): DataNodeOptions['outside'] {
    const { outside } = this.scenario
    if (outside === undefined) return undefined
    return { breaks: () => (this.isCalm ? undefined : outside), claims: this.checks.claims }
  }

  private get features(): number {
    return this.scenario.features ?? MAX_FEATURE_LEVEL
  }

  /** Upgrades a node to the present build. */
  private exchange(name: string): void {
    const { world, checks } = this
    const host = world.host(name)
    this.released.delete(name)
    checks.count('programs exchanged')
    if (host.node === undefined) return
    world.crash(host)
    world.start(host, world.seedsOf(host))
  }

  /** Raises the feature level of the ring, as an operator does after an upgrade. @returns whether that succeeded */
  private async upgrade(): Promise<boolean> {
    const { world, checks } = this
    const isDone = (): boolean => (checks.newest?.features ?? this.features) >= this.features
    for (let i = 0; i < UPGRADES && !isDone(); i++) {
      // A member that is gone would hold the upgrade up, because it may have an older build.
      await this.tidyUp()
      const [host] = world.live.filter(({ node }) => node?.record !== undefined)
      if (host !== undefined)
        world.tell(host, { kind: 'intend', wish: { kind: 'upgrade', features: this.features } })
      await world.flowUntil(isDone, ROUND, 250)
    }
    return isDone()
  }

  /** Checks that what does not need a dead node is done while it stays dead. */
  private async absence(): Promise<void> {
    const { world, checks } = this
    const { absent } = this.scenario
    if (absent === undefined) return
    const isDone = (): boolean => checks.lateRows.length === 0
    await world.flowUntil(isDone, absent.within, 250)
    const [first] = checks.lateRows
    if (first !== undefined)
      checks.broken(
        'progress',
        world.host(absent.node),
        `is dead, and for ${absent.within} ms ${first}`,
      )
  }

  /** The second phase. @returns how long it took until all live nodes agreed; null if they did not */
  private async calm(): Promise<Millis | null> {
    const { world, checks } = this
    const from = world.now
    this.isCalm = true
    setClocks(world)
    for (const host of world.hosts)
      if (host.node === undefined && host.life > 0) world.start(host, world.seedsOf(host))
    let agreed = false
    while (!agreed && this.salvageable && world.now - from < CALM) {
      agreed = (await world.flowUntil(() => agree(world), ROUND, 250)) !== undefined
      if (!agreed) await this.tidyUp()
    }
    if (!this.salvageable) {
      checks.count('majorities lost')
      return null
    }
    const after = world.now - from
    if (agreed && this.scenario.advised === true) await this.advise()
    if (agreed && !(await this.admit())) {
      checks.count('majorities lost')
      return null
    }
    if (agreed) checks.lookForLeft()
    if (agreed) checks.lookAtWishes()
    if (!agreed) checks.broken('liveness', world.host('n1'), `no agreement: ${standing(world)}`)
    else await this.readAll()
    return agreed ? after : null
  }

  /**
   * Waits for nodes that have asked to join. All agree also in the pause between two changes, so those that wait come only now,
   * one after the other, and the operator stays for them.
   *
   * @returns false where they do not come in, and no majority is left that could bring them
   */
  private async admit(): Promise<boolean> {
    const { world, checks } = this
    const views = () => world.live.flatMap(({ node }) => node?.ringView() ?? [])
    const waiting = Math.max(1, ...views().map(({ intents }) => intents.length))
    const until = world.now + waiting * CALM
    while (world.now < until) {
      if ((await world.flowUntil(() => checks.areIn && agree(world), ROUND, 250)) !== undefined)
        return true
      // A newcomer that waits for nothing is not helped: it has to join, or to be told why it does not.
      if (views().some(({ holds }) => holds.length > 0)) await this.tidyUp()
    }
    return this.salvageable
  }

  /** Does what the doctor says, until it has nothing more to say. */
  private async advise(): Promise<void> {
    const { world, checks, advised } = this
    for (let i = 0; i < ADVICE; i++) {
      await advised.follow()
      if ((await world.flowUntil(() => advised.open.length === 0, SETTLING, 1000)) !== undefined)
        return
    }
    const [first] = advised.open
    if (first !== undefined && this.salvageable)
      checks.broken('advice', world.host('n1'), `does not help: ${first.what}. ${first.next}`)
  }

  /** What does not come is a violation, unless no majority is left that could bring it. */
  private stuck(what: string): void {
    const { checks, world } = this
    if (this.salvageable) checks.broken('liveness', world.host('n1'), what)
    else checks.count('majorities lost')
  }

  private get salvageable(): boolean {
    const { newest, isSetBack } = this.checks
    return newest !== undefined && !isSetBack && isSalvageable(this.world, newest)
  }

  /** Reads all rows, and then checks repair. */
  private async readAll(): Promise<void> {
    const { world, checks } = this
    let unread = await this.readAt('QUORUM')
    // At ALL every replica is asked, and so mends its damaged rows.
    if (unread === 0 && checks.damaged > 0) unread = await this.readAt('ALL')
    if (unread === 0) {
      // The slowest replicas answer a write long after its client.
      const isDone = (): boolean => !checks.writing && this.clients.isIdle
      await world.flowUntil(isDone, ANSWER, 250)
      for (const host of world.live)
        world.drive(host, (node, now) => (node instanceof DataNode ? node.loseAll(now) : []))
      await world.flow(0)
      checks.settled()
      await this.checkSaved()
      if (this.scenario.engine?.perRow !== undefined) await this.areHandedOver()
      await this.repaired()
      return
    }
    // Where a node notices only now that its disk is an old copy, no majority may be left.
    this.stuck(`${unread} promised rows cannot be read`)
  }

  /** Checks that repair makes all replicas equal and drops all tombstones, also after faults of the disks. */
  private async repaired(): Promise<void> {
    const { world, checks, scenario, clients } = this
    // A node that has found its disk to be an old copy does not repair, but waits for an operator.
    const isWhole = world.live.every(({ node }) => node?.trusted === true)
    if (scenario.repairs === undefined) return
    if (!isWhole && checks.excuses.allow('no repair while a node waits for an operator')) return
    if (!(await this.upgrade())) {
      // A new keyspace with one copy may be on a node that is gone for good.
      this.stuck('no agreement on what all understand')
      return
    }
    // Repair waits for members that are gone until they are removed.
    for (let i = 0; i < REMOVALS && !this.isComplete; i++) {
      await this.tidyUp()
      await world.flowUntil(() => this.isComplete, ROUND, 250)
    }
    if (!this.isComplete && checks.excuses.allow('no repair while a member is gone')) return
    // Messages that arrive late must not bring deleted rows back.
    await this.wait(this.lastAt - world.now)
    if (!(await this.areEqual()) || scenario.afterwards === undefined) return
    if (!(await this.areHandedOver()) || !(await this.areEqual())) return
    checks.lookForLost()
    for (const { hostId } of world.hosts) checks.rowsOf(hostId).save()
    clients.changeSome()
    await this.pass(ANSWER)
    if (!(await this.areEqual())) return
    for (const [place, act] of scenario.afterwards.entries()) {
      // A round of repair that is under way may rely on what the replicas had before the next fault.
      if (scenario.afterwards[place - 1]?.kind !== 'hang') await this.wait(ROUNDS_END)
      applyRowFault(world, checks, act)
      if (act.kind === 'hang') {
        // Rounds begin and wait for this disk, and so the next fault comes amid them.
        await this.pass(act.span * 0.75)
        continue
      }
      await this.checkSaved()
      // All rows must be readable before repair has mended the fault, and afterwards.
      const isRead = async (): Promise<boolean> => (await this.readAt('QUORUM')) === 0
      if ((await isRead()) && (await this.areEqual()) && (await isRead())) continue
      checks.broken('liveness', world.host('n1'), `promised rows cannot be read after ${act.kind}`)
      return
    }
  }

  /** Takes a snapshot, and checks that it has what reads at QUORUM return. */
  private async checkSaved(): Promise<void> {
    const { world, checks } = this
    const { outside, engine } = this.scenario
    // A snapshot reads all rows, for which such an engine takes hours.
    if (outside !== undefined || engine?.perRow !== undefined) return
    const state: { saved?: Saved; by?: VirtualHost } = {}
    const save = (): void => {
      if (state.saved !== undefined) return
      const host = world.live.find(({ node }) => node?.trusted === true)
      // All may have started a moment ago, and still ask each other whether their disks are their last.
      if (host === undefined) return world.after(AGAIN, save)
      const then = (saved: Saved): void => {
        if (saved === undefined) world.after(AGAIN, save)
        else Object.assign(state, { saved, by: host })
      }
      world.drive(host, (node, now) => (node instanceof DataNode ? node.save(then, now) : []))
    }
    save()
    // A snapshot shares the pace of each node with repair, and may take as long.
    await world.flowUntil(() => state.saved !== undefined, REPAIRING, 250)
    const { saved, by } = state
    if (saved === undefined || by === undefined) {
      this.stuck('no snapshot can be taken')
      return
    }
    checks.count('snapshots')
    for (const key of checks.history.keys) {
      const wrong = checks.history.unsaved(key, saved.get(key) ?? null)
      if (wrong !== undefined) checks.broken('snapshot', by, `${wrong}, in a snapshot`)
    }
  }

  /** Whether all members run and agree. */
  private get isComplete(): boolean {
    const { world, checks } = this
    const live = new Set(world.live.map(({ hostId }) => hostId))
    return agree(world) && (checks.newest?.members.every(({ hostId }) => live.has(hostId)) ?? false)
  }

  /** Waits until all replicas are equal. @returns whether they are */
  private async areEqual(): Promise<boolean> {
    const { world, checks } = this
    const isDone = (): boolean => this.isOver || checks.unequal.length === 0
    if ((await world.flowUntil(isDone, REPAIRING, 250)) !== undefined) return !this.isOver
    // Ranges may move to a node that had asked to join before it was lost.
    await this.tidyUp()
    // Repair leaves rows that are stamped ahead alone until that time.
    this.isWaiting = true
    const isLate = (await world.flowUntil(isDone, AHEAD, 1000)) === undefined
    this.isWaiting = false
    if (!isLate) return true
    for (const what of checks.unequal)
      checks.broken('repair', world.host('n1'), `${what} after all rounds`)
    return false
  }

  /** Waits until former replicas have handed over all rows. @returns whether they have */
  private async areHandedOver(): Promise<boolean> {
    const { world, checks } = this
    const isDone = (): boolean => this.isOver || checks.leftBehind.length === 0
    if ((await world.flowUntil(isDone, REPAIRING, 250)) !== undefined) return !this.isOver
    for (const what of checks.leftBehind)
      checks.broken('repair', world.host('n1'), `${what} after all rounds`)
    return false
  }

  /** When the last repeated message arrives. */
  private get lastAt(): Millis {
    const ends = this.scenario.steps.map(({ at, act }) =>
      act.kind === 'echo' ? at + act.span + act.late : 0,
    )
    return this.began + Math.max(0, ...ends)
  }

  /** Reads all rows. @returns how many could not be read */
  private async readAt(level: ConsistencyLevel): Promise<number> {
    const { unread } = this.clients.readAll(level)
    await this.world.flowUntil(() => unread.size === 0, READING, 250)
    return unread.size
  }

  /** Removes dead members, as an operator does, or does what the doctor says. */
  private async tidyUp(): Promise<void> {
    const { newest } = this.checks
    if (this.scenario.advised === true) await this.advised.follow()
    else if (newest !== undefined) tidyUp(this.world, newest)
  }

  private async wait(span: Millis): Promise<void> {
    this.isWaiting = true
    await this.pass(span)
    this.isWaiting = false
  }

  private async pass(span: Millis): Promise<void> {
    const { world } = this
    if (span <= 0) return
    this.nodeMillis += span * world.live.length
    await world.flow(span)
  }

  private prepare(act: RingAct): void {
    if (act.kind !== 'restart' || act.disk === 'kept') return
    for (const name of act.nodes) this.checks.loses(this.world.host(name), act.disk)
  }

  private outcome(agreedAfter: Millis | null): RingOutcome {
    const { world, scenario, seed, checks } = this
    return {
      scenario: scenario.name,
      nodes: scenario.nodes.length,
      seed,
      traceHash: world.traceHash,
      passed: checks.violations.length === 0,
      violations: checks.violations,
      counts: checks.counts,
      excused: checks.excuses.counts,
      seconds: world.now / 1000,
      nodeHours: this.nodeMillis / 3_600_000,
      agreedAfter,
    }
  }
}

/** The record that follows, with so many settings of users. */
function withSettings({ record, digest }: EncodedRecord, count: number): EncodedRecord {
  const config = Array.from({ length: count }, (_, i) => {
    return { name: `app.${String(i).padStart(5, '0')}`, value: '1' }
  })
  const chained = {
    epoch: record.epoch + 1,
    parent: digest,
    clusterId: getClusterId(record, digest),
  }
  return assertDefined(encodeRecord({ ...record, ...chained, config }), 'a record that fits')
}

function isSetting({ act }: RingStep): boolean {
  return act.kind === 'ask' && act.request.kind === 'configure'
}

function hasKeyspace(node: VirtualHost['node']): boolean {
  return (node?.record?.record.keyspaces.length ?? 0) > 0
}

/** Whether all live nodes have the same record without movements, and have each other as up. */
function agree({ live }: World): boolean {
  const records = live.flatMap(({ node }) => node?.record ?? [])
  const [first] = records
  const same = records.every(({ digest }) => digest === first?.digest)
  if (records.length < live.length || !same || first?.record.moves.length !== 0) return false
  return live.every(({ node }) => live.every(({ hostId }) => node?.isPresent(hostId) === true))
}

/** What each node waits for, in words. */
function standing(world: World): string {
  return world.live
    .map(({ name, node }) => {
      const holds = node?.ringView().holds.map(({ why }) => why) ?? []
      return `${name} ${node?.record?.record.epoch ?? 0} ${[...new Set(holds)].join(', ')}`
    })
    .join('; ')
}
