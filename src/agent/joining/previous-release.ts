/**
 * Agents of 0.14.0 have no claims. For an upgrade and its rollback, this file reads their registrations
 * and marks as claims, and shows a claim as their marks. A mark is an abstract socket whose name is a hash.
 * Delete this file in the next release, with `LocalPeers.showBootstrap` and the fields `isBootstrapping`
 * and `hasClaim` of a registration.
 */
import { hash } from 'node:crypto'
import { joinAddress } from '../../base/address.ts'
import type { Address } from '../../base/machine.ts'
import { splitValidAddress } from '../net/advertised-address.ts'
import { AbstractSockets, listAbstractSockets } from './claim-names.ts'
import { identifyCluster, type Claim, type ClaimContext } from './claim-rules.ts'
import { identifyProgram, listProgramNames } from './likeness.ts'
import { getPort, shorten, type Registration } from './local-identity.ts'
import { listRegistered, MAX_LOCAL_AGENTS } from './registrations.ts'

/** 0.14.0 pads a name to this length. */
const NAME_BYTES = 107
/** Labels the marks of an agent that also has a claim. */
const HAS_CLAIM = 'has a claim'
const HAS_RING = ' has a ring'
const BOOTSTRAPS = ' bootstraps'
const NUMBERS = Array.from({ length: MAX_LOCAL_AGENTS }, (_, index) => index)

interface Context extends ClaimContext {
  /** The result of `identifyApplication`. */
  readonly application: string
  /** The address of the first agent on this machine. */
  readonly bind: Address
}

type HasMark = (name: string, label?: string) => boolean

export class PreviousRelease {
  /** The ring of the claim. */
  ringId: string | undefined
  private readonly context: Context
  private readonly sockets = new AbstractSockets()
  /** An agent with discovery has these marks, labelled with its address. */
  private readonly names: readonly string[]
  /** An agent with `new` has one of these marks. */
  private readonly slots: readonly string[]
  private slot: string | undefined

  constructor(context: Context) {
    const { identity, launch } = context
    this.context = context
    this.names = launch?.mode === 'discovery' ? listProgramNames(identity) : []
    const program = launch?.mode === 'new' ? identifyProgram(identity) : undefined
    const home = launch?.temporaryHome === undefined ? '' : ` under ${launch.temporaryHome}`
    this.slots = program === undefined ? [] : NUMBERS.map((i) => `new ${program}${home} ${i}`)
  }

  show(claim: Claim | undefined): void {
    const shown: string[] = []
    const add: HasMark = (name, label) => {
      const padded = getMark(name, label).padEnd(NAME_BYTES, '\0')
      shown.push(padded)
      return this.sockets.add(padded)
    }
    if (claim !== undefined) this.addMarks(claim, add)
    this.sockets.keepOnly(shown)
  }

  private addMarks({ stage, port, hasPeers }: Claim, add: HasMark): void {
    const { launch, keyringKey, application, bind } = this.context
    const { ringId } = this
    if (keyringKey !== undefined && add(keyringKey)) add(keyringKey, HAS_CLAIM)
    const slot = [...(this.slot ? [this.slot] : []), ...this.slots].find((each) => add(each))
    this.slot = slot
    const labels = [HAS_CLAIM, `port ${port}`, ringId && `ring ${ringId}`, hasPeers && 'peers']
    for (const label of labels)
      if (slot !== undefined && typeof label === 'string') add(slot, label)
    if (launch?.mode !== 'discovery') return
    const address = this.getAddress(port)
    add(HAS_CLAIM, address)
    if (address === bind) add(application, address)
    const suffixes = stage === 'ring' ? [` has the ring ${ringId}`, HAS_RING] : [BOOTSTRAPS]
    for (const name of this.names)
      for (const suffix of ['', ...suffixes]) add(name + suffix, address)
  }

  /**
   * Such an agent does not give way once it has voted, so one that may bootstrap counts as a voter.
   * @param ringId a mark tells only whether its agent has this ring
   */
  list(own: Claim, ringId: string | undefined): Claim[] {
    const { launch, keyringKey, home } = this.context
    const marks = new Set(listAbstractSockets())
    const has: HasMark = (name, label) => marks.has(getMark(name, label))
    const unknown = { ...UNKNOWN, program: own.program }
    const found = this.slots.flatMap((slot): Claim | [] => {
      if (!has(slot) || has(slot, HAS_CLAIM)) return []
      const port = this.listPorts().find((each) => has(slot, `port ${each}`)) ?? 0
      const ring = has(slot, `ring ${ringId}`) ? shorten(ringId ?? '') : slot
      return { ...unknown, ring, port, hasPeers: has(slot, 'peers') }
    })
    if (keyringKey !== undefined && has(keyringKey) && !has(keyringKey, HAS_CLAIM))
      found.push({ ...unknown, ring: keyringKey, isEphemeral: true })
    if (launch?.mode !== 'discovery') return found
    const registered = listRegistered(home).filter((each) => getPort(each) !== own.port)
    const hidden = this.listPorts()
      .filter((port) => port !== own.port && registered.every((each) => getPort(each) !== port))
      .flatMap((port) => this.readMarks({ ...unknown, port, ring: `at ${port}` }, ringId, has))
    return [...registered.flatMap((each) => this.readRegistration(each)), ...hidden]
  }

  private readMarks(other: Claim, ringId: string | undefined, has: HasMark): Claim[] {
    const { launch, application, bind } = this.context
    const address = this.getAddress(other.port)
    const hasAny = (suffix: string) => this.names.some((name) => has(name + suffix, address))
    if (has(HAS_CLAIM, address)) return []
    if (hasAny(` has the ring ${ringId}`))
      return [{ ...other, stage: 'ring', ring: shorten(ringId ?? '') }]
    if (hasAny(HAS_RING)) return [{ ...other, stage: 'ring' }]
    if (hasAny(BOOTSTRAPS)) return [other]
    // Without a home, an agent looks for any other of its cluster at the default port.
    const isAtDefault = launch?.hasHome === false && address === bind && has(application, address)
    return isAtDefault ? [{ ...other, stage: 'bootstrap', program: '' }] : []
  }

  private readRegistration(other: Registration): Claim[] {
    const { identity } = this.context
    const { ringId, pid, hostId = '', ephemeral = false, isBootstrapping, expect } = other
    const sharesKey =
      identifyCluster(other) === identifyCluster(identity) ||
      listProgramNames(other).some((name) => this.names.includes(name))
    if (other.hasClaim === true || !sharesKey) return []
    const agent = { ...UNKNOWN, pid, port: getPort(other), host: shorten(hostId) }
    const claim = { ...agent, isEphemeral: ephemeral, ring: `at ${agent.port}` }
    if (ringId !== undefined) return [{ ...claim, stage: 'ring', ring: shorten(ringId) }]
    if (isBootstrapping === true) return [claim]
    return expect === 0 ? [] : [{ ...claim, stage: 'bootstrap' }]
  }

  private listPorts(): number[] {
    return NUMBERS.map((index) => splitValidAddress(this.context.bind)[1] + index)
  }

  private getAddress(port: number): Address {
    return joinAddress(splitValidAddress(this.context.bind)[0], port)
  }
}

const UNKNOWN: Claim = {
  ...{ stage: 'vote', ring: '', host: '', program: '', process: '', pid: 0, port: 0 },
  ...{ isEphemeral: false, hasPeers: false },
}

function getMark(name: string, label = ''): string {
  return `murmur-${hash('sha256', `${label} ${name}`)}`
}
