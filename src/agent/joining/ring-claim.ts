/**
 * An agent runs with a ring only while it has the claim of that ring, which it does not get while a
 * rival has one. It shows its claim before it looks for rivals, so at least one of two sees the other.
 * All steps are synchronous, so the node does nothing between getting a ring and claiming it.
 */
import { randomInt, randomUUID } from 'node:crypto'
import { resolve } from 'node:path'
import { msg, setting } from '../../base/text/message.ts'
import type { EncodedRecord } from '../../cluster/record/record-codec.ts'
import { getClusterId } from '../../cluster/record/record.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { isInHome, keepUserFile, openUserDirectory } from '../disk/user-directory.ts'
import { OperatorError } from '../failure.ts'
import type { Scope } from '../system/scope.ts'
import { ClaimNames } from './claim-names.ts'
import {
  listClaimKeys,
  selectRivals,
  STAGES,
  type Claim,
  type ClaimContext,
  type Launch,
} from './claim-rules.ts'
import { identifyApplication, shorten, type LocalIdentity } from './local-identity.ts'
import { PreviousRelease } from './previous-release.ts'
import { isLasting, isTemporary } from './registrations.ts'

const THIS_PROCESS = shorten(randomUUID())
/** Two rivals that have seen each other both withdraw, and try again after up to this time. */
const MAX_BACKOFF_MS = 20

type SelectRivals = (others: readonly Claim[]) => Claim[]

export class RingClaim {
  readonly identity: LocalIdentity
  /** The user's directory, if there is a usable one. */
  readonly home: string | undefined
  /** False for the command and for a test, which claim at most the key of an ephemeral cluster. */
  readonly coversUser: boolean
  own: Claim
  isHeld = false
  /** The stored peers of this agent. */
  metHosts: readonly string[] = []
  private readonly id = randomUUID().slice(0, 6)
  private readonly keys: readonly string[]
  private readonly names: ClaimNames
  private readonly previousRelease: PreviousRelease
  private formerRing: string | undefined
  private isClosed = false

  /** @param scope ends the claim */
  static async open(
    configuration: Configuration,
    identity: LocalIdentity,
    mode: Launch['mode'],
    scope: Scope,
  ): Promise<RingClaim | undefined> {
    const { cluster, dataDir, ephemeral, keyring, origins } = configuration
    const home = process.env['HOME'] ?? ''
    const paths = mode === 'discovery' ? [] : [dataDir, ...(ephemeral ? [keyring] : [])]
    const coversUser =
      origins.usual === 'program' && paths.every((path) => isLasting(resolve(path), home))
    const application = await identifyApplication(cluster)
    // An ephemeral agent locks no directory, so it claims its keyring instead.
    const keyringKey =
      mode === 'new' && ephemeral ? `new ${application} ${resolve(keyring)}` : undefined
    if (!coversUser && keyringKey === undefined) return undefined
    const directory = await openUserDirectory()
    const temporaryHome = isTemporary(home) ? home : undefined
    const hasHome = isInHome(directory ?? '')
    const launch = coversUser
      ? { mode, uid: process.geteuid?.(), hasHome, temporaryHome }
      : undefined
    const context = { identity, launch, keyringKey, home: directory }
    const previous = new PreviousRelease({ ...context, application, bind: configuration.bind })
    return new RingClaim(context, previous, scope)
  }

  private constructor(context: ClaimContext, previousRelease: PreviousRelease, scope: Scope) {
    const { identity, launch, keyringKey, home } = context
    this.identity = identity
    this.home = home
    this.coversUser = launch !== undefined
    const keys = [...(launch ? listClaimKeys(identity, launch) : []), keyringKey]
    this.keys = keys.flatMap((key) => (key === undefined ? [] : shorten(key)))
    this.names = new ClaimNames(home)
    this.previousRelease = previousRelease
    this.own = {
      ...{ stage: 'bootstrap', ring: '', host: '', port: 0 },
      ...{ process: THIS_PROCESS, pid: process.pid, hasPeers: false },
      program: shorten(identity.application ?? identity.scriptId ?? ''),
      isEphemeral: identity.ephemeral === true,
    }
    const { folder } = this.names
    if (home && folder) keepUserFile(scope, home, folder, () => Promise.try(() => this.update({})))
    scope.defer(() => {
      this.isClosed = true
      this.release()
    })
  }

  /** Claims the right to bootstrap, unless there are rivals. Returns those. */
  takeBootstrap(select: SelectRivals): Claim[] {
    return this.take('bootstrap', undefined, select)
  }

  /**
   * Claims the ring of a record, unless there are rivals. Returns those.
   * @param passesVotes true for a node that already runs. The voter must then give way
   */
  takeRing({ record, digest }: EncodedRecord, stage: 'vote' | 'ring', passesVotes = false) {
    const ringId = getClusterId(record, digest)
    if (this.isHeld && this.own.stage === stage && this.own.ring === shorten(ringId)) return []
    const former = {
      hosts: [...record.members, ...record.banned].map(({ hostId }) => shorten(hostId)),
      metHosts: this.metHosts,
      ring: this.formerRing,
    }
    const rivals = this.take(stage, ringId, (others) =>
      selectRivals(shorten(ringId), former, others).filter(
        (each) => !passesVotes || each.stage !== 'vote',
      ),
    )
    if (rivals.length === 0 && stage === 'ring') this.formerRing = this.own.ring
    return rivals
  }

  /** Changes what the claim says about its agent. */
  update(changed: Partial<Pick<Claim, 'host' | 'port' | 'hasPeers'>>): void {
    this.own = { ...this.own, ...changed }
    const isShown = this.isHeld && !this.isClosed
    this.names.show(isShown ? this.listOwnNames() : [])
    this.previousRelease.show(isShown ? this.own : undefined)
  }

  release(): void {
    this.isHeld = false
    this.update({ hasPeers: false })
  }

  /** @param ringId the only ring that can be recognized in the marks of the previous release */
  listOthers(ringId?: string): Claim[] {
    const read = (): Claim[] => [
      ...this.names.list().sort().flatMap(this.parse),
      ...this.previousRelease.list(this.own, ringId),
    ]
    // One read can miss a name that changes, or that follows a socket which closes meanwhile.
    for (let last = read(); ;) {
      const now = read()
      if (JSON.stringify(now) === JSON.stringify(last)) return now
      last = now
    }
  }

  /** @throws {OperatorError} application.unclear, if the claim cannot be shown */
  private take(stage: Claim['stage'], ringId: string | undefined, select: SelectRivals): Claim[] {
    const ring = ringId === undefined ? '' : shorten(ringId)
    for (;;) {
      const rivals = select(this.listOthers(ringId))
      const hasIt = this.isHeld && this.own.stage === stage && this.own.ring === ring
      if (rivals.length > 0 || hasIt || this.isClosed) return rivals
      this.own = { ...this.own, stage, ring }
      this.isHeld = true
      this.previousRelease.ringId = ringId
      this.update({})
      const shown = [...this.names.list(), ...this.names.list()]
      const isShown = this.listOwnNames().every((name) => shown.includes(name))
      if (isShown && select(this.listOthers(ringId)).length === 0) return []
      this.release()
      if (!isShown) throw createUnusableError()
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, randomInt(MAX_BACKOFF_MS))
    }
  }

  /** The fields and their order are a format, which the next release must read. */
  private listOwnNames(): string[] {
    const { stage, ring, host, program, process, pid, port, isEphemeral, hasPeers } = this.own
    const flags = `${STAGES.indexOf(stage)}${Number(isEphemeral)}${Number(hasPeers)}`
    const fields = [this.id, ring, host, program, process, pid, port, flags]
    return this.keys.map((key) => ['murmur', key, ...fields].join('.'))
  }

  private readonly parse = (name: string): Claim[] => {
    const [, key = '', id, ring = '', host = '', program = '', process = '', ...numbers] =
      name.split('.')
    if (id === this.id || !this.keys.includes(key)) return []
    const [pid, port, [stage, ephemeral, peers] = ''] = numbers
    const flags = { isEphemeral: ephemeral === '1', hasPeers: peers === '1' }
    const agent = { ring, host, program, process, pid: Number(pid), port: Number(port), ...flags }
    return [{ ...agent, stage: STAGES[Number(stage)] ?? 'ring' }]
  }
}

function createUnusableError(): OperatorError {
  // Node's permission model can hide the list of sockets, and the home whatever its mode is.
  const remedy =
    'permission' in process && process.platform === 'linux'
      ? // oxlint-disable-next-line murmur/settings-as-values -- flags of Node, and no settings of ours
        'With --permission, pass --allow-fs-read=/proc/self/net/unix'
      : 'Make the home directory writable'
  return new OperatorError(
    'application.unclear',
    'This agent cannot check whether another ring with its cluster name runs on this machine: it can use neither abstract sockets nor a home or temporary directory.',
    msg`${remedy}, or set ${setting('bind')} and ${setting('seeds')}.`,
  )
}
