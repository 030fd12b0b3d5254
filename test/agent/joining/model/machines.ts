/**
 * Hosts, homes, directories and processes, as far as they decide who bootstraps a ring. The model supplies
 * what an agent would see. The product chooses the directory, derives the facts,
 * selects the rivals of a claim and gives the verdict.
 */
import { chooseDirectory, type Directory } from '../../../../src/agent/joining/local-directories.ts'
import * as rules from '../../../../src/agent/joining/claim-rules.ts'
import { getPort, type Registration } from '../../../../src/agent/joining/local-identity.ts'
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
  claim?: rules.Claim | undefined
  readonly claimKeys: readonly string[]
  /** What it has last observed. After a pause, it acts on that first. */
  facts?: ObservationKind[]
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
 * they do not claim a ring that they have stored or got.
 */
export type Defect = ObservationKind | 'no inheritance' | 'stored unclaimed' | 'learnt unclaimed'

const SERIES_LENGTH = 12
const SETTLING_ROUNDS = 6

function listKeys(self: Registration, program: Program, account: Account): string[] {
  if (program.seeds !== undefined) return []
  return rules.listClaimKeys(self, {
    mode: program.isNew === true ? 'new' : 'discovery',
    uid: account === 'sudo' ? 0 : 1000,
    hasHome: account !== 'homeless',
    temporaryHome: undefined,
  })
}

export class Machines {
  readonly processes: Process[] = []
  /** The reasons of all verdicts. */
  readonly reasons = new Set<string>()
  /** Whether something happened after which the guarantees allow the services two rings. */
  isExempt = false
  /** Whether an agent has acted on what it observed before a pause, or an operator has overruled one. */
  hasRaced = false
  /** Whether a running agent had to stop, because it got a ring that it could not claim. */
  hasHalted = false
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
    if ('program' in step) {
      const started = this.start(step.program, step.account)
      if (started === undefined || step.kind === 'start') return
      this.advance(started)
      this.advance(started)
      started.isPaused = true
      return
    }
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
      case 'resume':
        return this.alive.forEach((each) => this.resume(each))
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
      ...{ address: `127.0.0.1:${this.processes.length + 1}`, pid: 1, since: 0 },
    }
    const state = { key: '', seeds: [], lasting: [], awaited: new Set<string>() }
    const claimKeys = listKeys(self, program, account)
    const started: Process = { program, account, phase: 'new', self, claimKeys, ...state }
    this.processes.push(started)
    return started
  }

  private stop(target: Process, phase: 'stopping' | 'gone'): void {
    target.phase = target.phase === 'new' || target.isPaused === true ? 'gone' : phase
    this.registered.delete(target)
    if (target.phase === 'gone' || target.program.isNew !== true) target.claim = undefined
  }

  private resume(target: Process): void {
    const { isPaused, phase, ring, facts } = target
    target.isPaused = false
    if (isPaused !== true || phase !== 'running' || ring !== undefined || !facts) return
    this.hasRaced = true
    this.seekRing(target, facts)
    this.check(this)
  }

  private deleteHome(): void {
    this.homeGeneration++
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
      if (!this.waitsForPredecessor(target)) target.phase = 'locked'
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
    if (this.waitsForPredecessor(target, disk.ring)) return
    this.disks.set(`${program.host} ${chosen.path}`, disk)
    const name = chosen.path.slice(program.directory.length + 1).replace(/-\d+$/, '')
    target.isOwnRingStored = () => this.readSeries(program, name).some(holdsOwnRing)
    target.self = { ...self, dataDir: chosen.path }
    target.phase = 'locked'
  }

  private waitsForPredecessor(target: Process, storedRing?: string): boolean {
    if (target.program.isNew !== true) return false
    const own = this.createClaim(target, undefined)
    const rivals = this.listClaims(target).filter(
      (each) =>
        storedRing === undefined || (each.ring !== storedRing && rules.mayBePredecessor(own, each)),
    )
    if (rivals.length === 0 && storedRing === undefined) target.claim = own
    return this.waitsForRivals(target, rivals, storedRing !== undefined)
  }

  /** A short wait counts as the refusal with which it ends. */
  private waitsForRivals(target: Process, rivals: rules.Claim[], isStored: boolean): boolean {
    if (rivals.length === 0) return false
    const start = { isNew: target.program.isNew === true, isStored }
    const limit = rules.getWaitLimit(this.createClaim(target, undefined), start, rivals)
    if (limit <= rules.SHORT_WAIT_MS) this.refuse(target, 'claim')
    return true
  }

  private createClaim({ self, program }: Process, ring: string | undefined): rules.Claim {
    return {
      ...{ stage: ring === undefined ? 'bootstrap' : 'ring', ring: ring ?? '', hasPeers: false },
      ...{ host: self.address, process: self.address, pid: 1, port: getPort(self) },
      ...{ program: program.application ?? program.script, isEphemeral: program.ephemeral },
    }
  }

  private listClaims(target: Process): rules.Claim[] {
    const sharesKey = (each: Process): boolean =>
      each.program.host === target.program.host &&
      each.claimKeys.some((key) => target.claimKeys.includes(key))
    return this.alive.flatMap((each) =>
      each !== target && each.claim !== undefined && sharesKey(each) ? each.claim : [],
    )
  }

  private listRivals(target: Process, ring: string): rules.Claim[] {
    const former = { hosts: [], metHosts: [], ring: undefined }
    return rules.selectRivals(ring, former, this.listClaims(target))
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
    const { program } = target
    const disk = this.disks.get(`${program.host} ${target.self.dataDir}`)
    const stored = disk?.ring && { isNew: false, hasRing: true, ringId: disk.ring }
    target.self = { ...target.self, ...stored, since: target.self.since || ++this.clock }
    if (program.seeds !== undefined) this.observeService(target)
    else if (program.isNew !== true) {
      for (const other of this.drawn.isHomeShared ? this.registered : [])
        if (other.program.host !== program.host) this.registered.delete(other)
      this.registered.add(target)
      target.seeds = this.classifyVisible(target).peers
    }
    if (disk?.ring !== undefined) {
      const rivals = this.defect === 'stored unclaimed' ? [] : this.listRivals(target, disk.ring)
      if (this.waitsForRivals(target, rivals, true)) return
      this.setRing(target, disk.ring)
    }
    target.phase = 'running'
    if (target.ring === undefined && this.judge(target, this.observe(target)) === 'refuse')
      return this.refuse(target, target.reason)
    disk?.scripts.push(program.script.replace('.', '-'))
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

  private classifyVisible(target: Process) {
    const visible = this.listVisible(target)
    const running = visible.map(({ self }) => self)
    const { peers, leaders } = neighbours.classifyNeighbours(target.self, running)
    return { running, leaders, peers: visible.filter(({ self }) => peers.includes(self)) }
  }

  /** Claims the bootstrap, unless something keeps the agent from it. */
  private observe(target: Process): ObservationKind[] {
    const { program, self } = target
    const facts = this.observeHost(target)
    if (program.seeds === undefined) {
      const own = this.createClaim(target, undefined)
      const { running } = this.classifyVisible(target)
      const registration = program.isNew === true ? undefined : self
      const holders = neighbours.observeHolders(own, registration, running, this.listClaims(target))
      facts.push(...holders.map(({ kind }) => kind))
      target.claim = this.judge(target, facts) === 'bootstrap' ? own : undefined
    }
    target.facts = facts
    return facts
  }

  private observeHost(target: Process): ObservationKind[] {
    const { program, account, self, awaited, lasting } = target
    if (program.seeds !== undefined) {
      const isUnmet = program.seeds !== 'none' && this.listReachable(target).length === 0
      return isUnmet ? [...lasting, 'unmet-seed'] : lasting
    }
    if (program.isNew === true) return []
    const { running, leaders, peers } = this.classifyVisible(target)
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
    return [
      ...neighbours.observeNeighbours(self, running, true).map(({ kind }) => kind),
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

  private seekRing(target: Process, facts = this.observe(target)): void {
    const reachable = this.listReachable(target)
    const known = reachable.find(({ ring }) => ring !== undefined)?.ring
    const action = this.judge(target, known === undefined ? facts : [...facts, 'known-ring'])
    if (known !== undefined) return this.learnRing(target, known)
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
    this.hasRaced = true
    this.bootstrap([target, ...reachable])
    this.check(this)
  }

  private bootstrap(members: readonly Process[]): void {
    const ring = `ring ${++this.clock}`
    for (const each of members) this.learnRing(each, ring)
  }

  /** The node has stored the ring before it claims it. */
  private learnRing(target: Process, ring: string): void {
    const rivals = this.defect === 'learnt unclaimed' ? [] : this.listRivals(target, ring)
    this.setRing(target, ring)
    if (rivals.length === 0) return
    this.hasHalted = true
    this.refuse(target, 'claim')
  }

  private setRing(target: Process, ring: string): void {
    const { program, account } = target
    const self = { ...target.self, isNew: false, hasRing: true, ringId: ring }
    Object.assign(target, { ring, self })
    if (program.seeds === undefined) target.claim = this.createClaim(target, ring)
    const disk = this.disks.get(`${program.host} ${self.dataDir}`)
    if (disk === undefined) return
    disk.ring = ring
    if (program.cluster === 'shop')
      this.storedRings.set(`${program.host} ${account} ${self.dataDir}`, self)
  }
}
