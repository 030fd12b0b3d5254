/**
 * Hosts, homes, directories and processes, as far as they decide who bootstraps a ring. The model supplies
 * what an agent would see. The product chooses the directory, derives the facts and gives the verdict.
 */
import { chooseDirectory, type Directory } from '../../../../src/agent/joining/local-directories.ts'
import { identifyProgram, listMarkNames } from '../../../../src/agent/joining/likeness.ts'
import type { Registration } from '../../../../src/agent/joining/local-identity.ts'
import * as neighbours from '../../../../src/agent/joining/neighbours.ts'
import { judgeBootstrap, type ObservationKind } from '../../../../src/cluster/bootstrap-verdict.ts'
import type { Account, Case, Program, Step } from './draw.ts'

interface Disk {
  readonly owner: number
  readonly scripts: string[]
  ring?: string
}

export interface Process {
  readonly program: Program
  readonly account: Account
  /** While it is locked or stopping, it holds its directory and has no registration. */
  phase: 'new' | 'locked' | 'running' | 'stopping' | 'gone'
  self: Registration
  /** Changes with the home, and only agents with the same key understand each other. */
  key: string
  ring?: string | undefined
  isPaused?: boolean
  isMarked?: boolean
  /** The process that a reload stops once this one has had time to start. */
  replaces?: Process
  /** The kind of the last verdict's reason, or why the start failed. */
  reason?: string | undefined
  isRefused?: boolean
  keepsOffer?: boolean
  seeds: Process[]
  readonly lasting: ObservationKind[]
  readonly awaited: Set<string>
  isOwnRingStored?: () => boolean
}

/**
 * A fact that the agents do not observe, that those with a disk never take over a bootstrap, or that
 * they ignore the other ring of an instance that is registered or hidden.
 */
export type Defect = ObservationKind | 'no inheritance' | 'other ring' | 'hidden ring' | 'no claim'

const SERIES_LENGTH = 12
const SETTLING_ROUNDS = 6

export class Machines {
  readonly processes: Process[] = []
  /** The reasons of all verdicts. */
  readonly reasons = new Set<string>()
  /** Whether something happened after which the guarantees allow the programs two rings. */
  isExempt = false
  /** Whether scripts were started that cannot know of each other's stored rings. */
  areRecordsLost = false
  private readonly disks = new Map<string, Disk>()
  /** The rings of the directories that were moved aside, by host. */
  private readonly oldRings = new Map<string, string>()
  private readonly registered = new Set<Process>()
  private readonly storedRings = new Map<string, Registration>()
  private homeGeneration = 0
  private clock = 0
  private readonly drawn: Case
  private readonly defect: Defect | undefined
  private readonly check: (machines: Machines) => void

  /** @param check is called whenever a process has advanced */
  constructor(drawn: Case, defect: Defect | undefined, check: (machines: Machines) => void) {
    this.drawn = drawn
    this.defect = defect
    this.check = check
  }

  get alive(): Process[] {
    return this.processes.filter(({ phase }) => phase !== 'gone')
  }

  apply(step: Step): void {
    if (step.kind === 'start') return void this.start(step.program, step.account)
    if (step.kind === 'settle') return this.settle()
    if (step.kind === 'delete home') return this.deleteHome()
    const target = this.alive[step.target % this.alive.length]
    if (target === undefined) return
    switch (step.kind) {
      case 'advance':
        return this.advance(target)
      case 'stop':
        return this.stop(target, 'stopping')
      case 'kill':
        return this.stop(target, 'gone')
      case 'pause':
        target.isPaused = true
        return
      case 'bootstrap':
        return this.bootstrapByOperator(target, step.target % 3 === 0 ? 'operator' : 'override')
      case 'lose disk':
        return this.loseDisk(target)
      case 'clean':
        return this.clean(target.program)
      case 'restart':
        return this.restart(target)
      case 'reload': {
        const next = this.start(target.program, target.account, target)
        if (next !== undefined) next.replaces = target
      }
    }
  }

  restart(target: Process): void {
    this.stop(target, 'gone')
    this.start(target.program, target.account)
  }

  settle(): void {
    for (let round = 0; round < SETTLING_ROUNDS; round++)
      for (const each of this.alive) this.advance(each)
  }

  private start(program: Program, account: Account, replaced?: Process): Process | undefined {
    const others = this.alive.filter((each) => each.program === program)
    // A service has one process. A program with `new` has a second only during a reload.
    const isFull = program.isNew === true && others.some((each) => each !== replaced)
    if (isFull || (program.seeds !== undefined && others.length > 0)) return undefined
    if (this.alive.length >= SERIES_LENGTH / 2) return undefined
    const { script, directory, cluster, application, ephemeral, expect } = program
    const path = `${program.folder ?? directory}/${script}`
    const self = {
      ...{ cluster, program: path, script: path, scriptId: script, directory, application },
      ...{ ephemeral, expect, dataParent: ephemeral ? undefined : directory, isNew: true },
      ...{ address: `127.0.0.1:${this.processes.length}`, pid: 1, since: 0 },
    }
    const state = { key: '', seeds: [], lasting: [], awaited: new Set<string>() }
    const started: Process = { program, account, phase: 'new', self, ...state }
    this.processes.push(started)
    return started
  }

  private stop(target: Process, phase: 'stopping' | 'gone'): void {
    target.phase = target.phase === 'new' || target.isPaused === true ? 'gone' : phase
    this.registered.delete(target)
  }

  private deleteHome(): void {
    this.homeGeneration++
    this.areRecordsLost = true
    this.storedRings.clear()
    for (const each of this.registered) if (each.account === 'user') this.registered.delete(each)
  }

  private loseDisk(target: Process): void {
    const { program, ring, self } = target
    if (program.seeds === undefined) return
    if (ring !== undefined) this.oldRings.set(program.host, ring)
    this.disks.delete(`${program.host} ${self.dataDir}`)
    this.restart(target)
  }

  /** Deletes the data directories of a program, also those that its instances have open. */
  private clean({ host, directory, seeds }: Program): void {
    if (seeds !== undefined) return
    const isDeleted = (key: string): boolean => key.startsWith(`${host} ${directory}/`)
    for (const key of this.disks.keys()) if (isDeleted(key)) this.disks.delete(key)
    for (const each of this.alive)
      if (isDeleted(`${each.program.host} ${each.self.dataDir}`))
        each.self = { ...each.self, dataDir: `deleted ${++this.clock}` }
    for (const [key, { dataDir }] of this.storedRings)
      if (key.startsWith(`${host} `) && isDeleted(`${host} ${dataDir}`))
        this.storedRings.delete(key)
  }

  private advance(target: Process): void {
    if (target.isPaused === true) return
    const { phase, replaces } = target
    if (phase === 'stopping') target.phase = 'gone'
    else if (phase === 'new') this.lockDirectory(target)
    else if (phase === 'locked') this.register(target)
    else if (phase === 'running' && target.ring === undefined) this.seekRing(target)
    this.check(this)
    // A process manager does not wait for ever.
    const isOverdue = phase === 'running' || target.phase === 'new'
    if (
      isOverdue &&
      replaces !== undefined &&
      replaces.phase !== 'gone' &&
      replaces.phase !== 'stopping'
    )
      this.stop(replaces, 'stopping')
  }

  private lockDirectory(target: Process): void {
    const { program, self } = target
    target.key = program.seeds ? 'service' : `${target.account} ${this.homeGeneration}`
    const isNew = program.isNew === true
    if (program.ephemeral) {
      if (!this.waitsForClaim(target)) target.phase = 'locked'
      return
    }
    const { chosen, holdsOwnRing } = chooseDirectory(
      isNew && this.defect !== 'predecessor',
      program.seeds ? undefined : { identity: self, isDiscovered: !isNew },
      {
        usual: this.readSeries(program, 'data'),
        own: this.readSeries(program, `data-for-${program.script}`),
        running: this.listVisible(target).map((each) => each.self),
      },
    )
    const owner = target.account === 'sudo' && program.seeds === undefined ? 0 : 1000
    const disk = this.disks.get(`${program.host} ${chosen.path}`) ?? { owner, scripts: [] }
    if (disk.owner !== owner) return this.refuse(target, 'owner')
    if (chosen.isLocked) return void this.judge(target, ['predecessor'])
    if (this.waitsForClaim(target, disk.ring)) return
    this.disks.set(`${program.host} ${chosen.path}`, disk)
    const name = chosen.path.slice(program.directory.length + 1).replace(/-\d+$/, '')
    target.isOwnRingStored = () => this.readSeries(program, name).some(holdsOwnRing)
    target.self = { ...self, dataDir: chosen.path }
    target.phase = 'locked'
  }

  private waitsForClaim(target: Process, storedRing?: string): boolean {
    if (target.program.isNew !== true || this.defect === 'no claim') return false
    const isPredecessor = ({ program, phase, self, ring }: Process): boolean =>
      program.isNew === true &&
      phase !== 'new' &&
      identifyProgram(self) === identifyProgram(target.self) &&
      (storedRing === undefined || storedRing !== ring)
    return this.judge(target, this.alive.some(isPredecessor) ? ['predecessor'] : []) !== 'bootstrap'
  }

  private readSeries({ host, directory }: Program, name: string): Directory[] {
    return Array.from({ length: SERIES_LENGTH }, (_, index) => {
      const path = `${directory}/${name}-${index}`
      const disk = this.disks.get(`${host} ${path}`)
      const contents = disk?.ring === undefined ? 'node' : 'ring'
      return {
        ...{ path, exists: disk !== undefined, ringId: disk?.ring, scripts: disk?.scripts ?? [] },
        contents: disk === undefined ? 'none' : contents,
        isLocked: this.isLocked(host, path),
      }
    })
  }

  private isLocked(host: string, path: string): boolean {
    return this.alive.some(({ program, self }) => program.host === host && self.dataDir === path)
  }

  private register(target: Process): void {
    const { program, account } = target
    const disk = this.disks.get(`${program.host} ${target.self.dataDir}`)
    target.phase = 'running'
    target.self = { ...target.self, since: ++this.clock }
    if (disk?.ring !== undefined) this.setRing(target, disk.ring)
    if (program.seeds !== undefined) this.observeService(target)
    else if (program.isNew !== true) {
      if (account !== 'user') this.areRecordsLost = true
      for (const other of this.drawn.isHomeShared ? this.registered : [])
        if (other.program.host !== program.host) this.registered.delete(other)
      this.registered.add(target)
      target.seeds = this.sortVisible(target).peers
      if (this.seesOtherRing(target)) return this.refuse(target, 'other ring')
    }
    if (target.ring === undefined && this.judge(target, this.observe(target)) === 'refuse')
      return this.refuse(target, target.reason)
    disk?.scripts.push(program.script.replace('.', '-'))
  }

  private seesOtherRing(target: Process): boolean {
    const { self, ring } = target
    if (ring === undefined) return false
    const listed = neighbours.selectOtherRings(self, this.sortVisible(target).running, [])
    const hidden = this.listHidden(target).filter((each) => (each.ring ?? ring) !== ring)
    return (
      (listed.length > 0 && this.defect !== 'other ring') ||
      (hidden.length > 0 && this.defect !== 'hidden ring')
    )
  }

  private listHidden(target: Process): Process[] {
    const visible = this.listVisible(target)
    const names = listMarkNames(target.self)
    return this.alive.filter(
      (each) =>
        each !== target &&
        each.phase === 'running' &&
        each.isMarked === true &&
        each.program.host === target.program.host &&
        !visible.includes(each) &&
        listMarkNames(each.self).some((name) => names.includes(name)),
    )
  }

  private observeService({ program, lasting }: Process): void {
    const other = this.alive.find((each) => each.program.host !== program.host)
    const isOpen = other !== undefined && other.phase !== 'new'
    const oldRing = this.oldRings.get(program.host)
    const hasRing = [...this.disks.values()].some(({ ring }) => ring !== undefined)
    if (program.seeds === 'token' && (hasRing || this.oldRings.size > 0)) lasting.push('token')
    if (program.seeds !== 'none' || oldRing === undefined) return
    if (isOpen && other.ring === oldRing) lasting.push('former-member')
    // The guarantees exclude an empty disk while no member runs, unless the agent has seeds.
    else this.isExempt = true
  }

  private refuse(target: Process, reason: string | undefined): void {
    Object.assign(target, { reason, isRefused: true })
    this.stop(target, 'gone')
    const key = `${target.program.host} ${target.self.dataDir}`
    if (this.disks.get(key)?.scripts.length === 0) this.disks.delete(key)
  }

  private listVisible({ program, account, self }: Process): Process[] {
    const isVisible = (each: Process): boolean =>
      each.self !== self && each.program.host === program.host && each.account === account
    return [...this.registered].filter(isVisible)
  }

  private sortVisible(target: Process) {
    const visible = this.listVisible(target)
    const running = visible.map(({ self }) => self)
    const { peers, leaders } = neighbours.sortNeighbours(target.self, running)
    return { running, leaders, peers: visible.filter(({ self }) => peers.includes(self)) }
  }

  private observe(target: Process): ObservationKind[] {
    const { program, account, self, awaited, lasting } = target
    if (program.seeds !== undefined) {
      const isUnmet = program.seeds !== 'none' && this.listReachable(target).length === 0
      return isUnmet ? [...lasting, 'unmet-seed'] : lasting
    }
    if (program.isNew === true) return []
    const { running, leaders, peers } = this.sortVisible(target)
    target.seeds.push(...peers.filter((each) => leaders.includes(each.self)))
    const stored = [...this.storedRings].flatMap(([key, record]) =>
      key.startsWith(`${program.host} ${account}`) ? record : [],
    )
    for (const { dataDir } of leaders) if (dataDir !== undefined) awaited.add(dataDir)
    const mayHoldRing = (path: string): boolean =>
      peers.every((each) => each.self.dataDir !== path) &&
      (this.defect === 'no inheritance' ||
        this.isLocked(program.host, path) ||
        this.disks.get(`${program.host} ${path}`)?.ring !== undefined)
    const isHidden = self.expect !== 0 && this.listHidden(target).length > 0
    target.isMarked = self.expect !== 0 && !isHidden
    return [
      ...neighbours.describeRunning(self, running, true).map(({ kind }) => kind),
      ...(isHidden ? (['hidden-peer'] as const) : []),
      ...([...awaited].some(mayHoldRing) || target.isOwnRingStored?.() === true
        ? (['stored-ring'] as const)
        : []),
      ...neighbours.describeStored(self, stored).map(({ kind }) => kind),
    ]
  }

  private judge(
    target: Process,
    kinds: readonly ObservationKind[],
    operator?: 'operator' | 'override',
  ) {
    const isOperator = operator !== undefined
    const { isNew, expect, ephemeral: isEphemeral } = target.program
    if (!isOperator && isNew !== true && expect === 0) return 'wait'
    const byExpect = expect === 1 ? 'alone' : 'together'
    const own = isNew === true ? 'new' : byExpect
    const facts = kinds.flatMap((kind) => (kind === this.defect ? [] : { kind }))
    const verdict = judgeBootstrap({ trigger: operator ?? own, isEphemeral }, facts)
    this.reasons.add(verdict.reason?.kind ?? 'none')
    if (!isOperator) Object.assign(target, { ...verdict, reason: verdict.reason?.kind })
    return verdict.action
  }

  /** Gossip connects the agents that are linked through seeds, in either direction. */
  private listReachable(target: Process): Process[] {
    const isUp = (each: Process): boolean =>
      each.phase === 'running' && each.isPaused !== true && each.key === target.key
    const reached = new Set([target])
    const isLinked = (a: Process, b: Process): boolean =>
      a.program.seeds !== undefined || a.seeds.includes(b) || b.seeds.includes(a)
    for (const from of reached)
      for (const to of this.alive) if (isUp(to) && isLinked(from, to)) reached.add(to)
    return [...reached].slice(1)
  }

  private seekRing(target: Process): void {
    const facts = this.observe(target)
    const reachable = this.listReachable(target)
    const known = reachable.find(({ ring }) => ring !== undefined)?.ring
    const action = this.judge(target, known === undefined ? facts : [...facts, 'known-ring'])
    if (known !== undefined) return this.setRing(target, known)
    const partners = reachable.filter((each) => each.keepsOffer === true)
    const needed = Math.max(target.program.expect - 1, 0)
    if (action === 'bootstrap' && partners.length >= needed)
      this.bootstrap([target, ...partners.slice(0, needed)])
  }

  private bootstrapByOperator(target: Process, trigger: 'operator' | 'override'): void {
    if (target.phase !== 'running' || target.ring !== undefined || target.isPaused === true) return
    const reachable = this.listReachable(target)
    const facts = this.observe(target)
    const knowsRing = reachable.some(({ ring }) => ring !== undefined)
    if (this.judge(target, knowsRing ? ['known-ring'] : facts, trigger) !== 'bootstrap') return
    // An operator may pass over a silent instance, over a seed only on purpose, and never over a token.
    const isSeedSilent = trigger === 'operator' && facts.includes('unmet-seed')
    if (!facts.includes('token') && !isSeedSilent) this.isExempt = true
    this.bootstrap([target, ...reachable])
    this.check(this)
  }

  private bootstrap(members: readonly Process[]): void {
    const ring = `ring ${++this.clock}`
    for (const each of members) this.setRing(each, ring)
  }

  private setRing(target: Process, ring: string): void {
    const { program, account } = target
    const self = { ...target.self, isNew: false, hasRing: true, ringId: ring }
    Object.assign(target, { ring, self, isMarked: true })
    const disk = this.disks.get(`${program.host} ${self.dataDir}`)
    if (disk === undefined) return
    disk.ring = ring
    if (program.cluster === 'shop')
      this.storedRings.set(`${program.host} ${account} ${self.dataDir}`, self)
  }
}
