/**
 * Stops a node only on positive evidence that the others can carry on. Each node has both roles.
 *
 * The node that wants to stop first notes its intention, and then asks the members of its quorums to
 * confirm. A member confirms if it has no such intention itself. It also reports which of its peers
 * are unstable, or do not respond over a new connection. A member that does not confirm does not count.
 * As a replica, it counts only if its store has just completed a write, and it serves all running replicas.
 *
 * Safe stops therefore exclude each other, as in Dekker's algorithm: of the members of a quorum that
 * intend to stop, the last to note its intention finds all the others declining. When two attempts
 * meet, the node with the higher host ID gives up its own, so that one of them succeeds.
 *
 * An intention exists only in its owner's memory, and only during one attempt. It needs no expiry,
 * because it ends with its process.
 */
import { decodePrefix, type Codec } from '../base/wire/codec.ts'
import type { Address, Millis } from '../base/machine.ts'
import { unknownMethodError, type Service } from '../base/rpc.ts'
import type { HostId } from '../gossip/identity.ts'
import { isLiveMember } from '../gossip/member-status.ts'
import type { GossipView } from '../gossip/view.ts'
import { encodeOrThrow } from '../cluster/record/fields.ts'
import { isTieBreaker } from '../cluster/record/record.ts'
import type { RecentObservations } from '../reports/availability.ts'
import type { QuorumRole } from '../reports/quorums.ts'
import type { RingView } from '../reports/ring-view.ts'
import { findInstability } from '../reports/stability.ts'
import {
  assessStop,
  findObjectionsWithout,
  findStopObjections,
  type StopAssessment,
  type StopObjection,
} from '../reports/stop-safety.ts'
import { applyConfirmations, planConfirmations, type StopReplies } from './confirmations.ts'
import {
  CONFIRM_METHOD,
  ConfirmReply,
  ConfirmRequest,
  PING_METHOD,
  PingRequest,
} from './stop-messages.ts'

/** Allows for the handshakes of a new, encrypted connection between continents. */
const PING_TIMEOUT_MS: Millis = 2000
/** A confirmation needs a connection of its own, and then waits for pings. */
const CONFIRM_TIMEOUT_MS: Millis = 2 * PING_TIMEOUT_MS

const YIELDED: StopObjection = {
  code: 'stop.concurrent',
  what: 'another node began a safe stop at the same time, and goes first',
}

export interface SafeStopDeps {
  self(): HostId
  view(): GossipView
  ring(): RingView
  recent(): RecentObservations
  /** Whether this node is stopping, safely or not. */
  isStopping(): boolean
  /** Resolves to whether this node's store completes a write in time; true if it has none. */
  probeStore(timeout: Millis): Promise<boolean>
  /** Whether this node serves rows to a coordinator. Without a ring quorum, it may serve only its datacenter. */
  servesCoordinator(hostId: HostId): boolean
  /**
   * Sends a request over a new connection, because an old one may work where a firewall admits no
   * more. The request and its response are padded with zeros, because a link may drop only large packets.
   */
  call(to: Address, method: string, body: Uint8Array, timeout: Millis): Promise<Uint8Array>
}

export class SafeStop implements Pick<Service, 'answer'> {
  private readonly deps: SafeStopDeps
  /** One for each attempt to stop that is in progress and has not given way. */
  private readonly intentions = new Set<symbol>()

  constructor(deps: SafeStopDeps) {
    this.deps = deps
  }

  // ---- The node that wants to stop ----

  /** Returns the reasons why this node should not stop now. It reserves nothing. */
  async check(): Promise<readonly StopObjection[]> {
    const predicted = this.predict()
    return predicted.length > 0 ? predicted : this.decide(await this.collectReplies(false))
  }

  /**
   * Calls `stop` if that is safe, and otherwise returns the reasons.
   * @param stop must make `isStopping` true before it returns
   */
  async stopIfSafe(stop: () => void): Promise<readonly StopObjection[]> {
    const predicted = this.predict()
    if (predicted.length > 0) return predicted
    const intention = Symbol('intention to stop')
    this.intentions.add(intention)
    try {
      const replies = await this.collectReplies(true)
      const objections = this.intentions.has(intention) ? this.decide(replies) : [YIELDED]
      if (objections.length === 0) stop()
      return objections
    } finally {
      this.intentions.delete(intention)
    }
  }

  /**
   * Asks a member for its epoch, with a confirmation that reserves nothing and tests no peers.
   * @returns undefined if the member is down or stopping, or does not respond
   */
  async fetchEpoch(to: HostId, timeout: Millis): Promise<number | undefined> {
    const member = this.deps.view().members.find(({ hostId }) => hostId === to)
    if (member === undefined || !isLiveMember(member)) return undefined
    const request = { to, from: this.deps.self(), intendsToStop: false, peers: [] }
    const body = encodeOrThrow(ConfirmRequest, request)
    const bytes = await this.tryCall(member.address, CONFIRM_METHOD, body, timeout)
    const reply = bytes && decodePrefix(ConfirmReply, bytes)
    return reply?.kind === 'confirmed' ? reply.epoch : undefined
  }

  /** A stop that gossip already speaks against costs no messages, and gets in no other's way. */
  private predict(): readonly StopObjection[] {
    const { deps } = this
    return findStopObjections(deps.view(), deps.ring(), deps.recent())
  }

  private async collectReplies(intendsToStop: boolean): Promise<StopReplies> {
    const assessment = this.assess()
    const from = this.deps.self()
    const replies = [...(assessment ? planConfirmations(assessment) : [])].map(
      async ([{ hostId: to, address }, peers]) => {
        const body = encodeOrThrow(ConfirmRequest, { to, from, intendsToStop, peers })
        const reply = await this.tryCall(address, CONFIRM_METHOD, body, CONFIRM_TIMEOUT_MS)
        return [to, reply && decodePrefix(ConfirmReply, reply)] as const
      },
    )
    return new Map(await Promise.all(replies))
  }

  /** Gossip and the ring may have changed during the wait, so this reads both again. */
  private decide(replies: StopReplies): readonly StopObjection[] {
    const predicted = this.predict()
    const assessment = this.assess()
    if (predicted.length > 0 || assessment === undefined) return predicted
    const availability = applyConfirmations(assessment, replies)
    return findObjectionsWithout({ ...assessment, availability })
  }

  private assess(): StopAssessment | undefined {
    return assessStop(this.deps.view(), this.deps.ring(), this.deps.recent())
  }

  // ---- A node that must carry on ----

  async answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method === CONFIRM_METHOD)
      return encodeOrThrow(ConfirmReply, await this.confirm(this.decode(ConfirmRequest, body)))
    if (method !== PING_METHOD) throw unknownMethodError(method)
    this.decode(PingRequest, body)
    return new Uint8Array()
  }

  private async confirm({ from, intendsToStop, peers }: ConfirmRequest): Promise<ConfirmReply> {
    const { deps } = this
    const self = deps.self()
    if (intendsToStop && from < self) this.intentions.clear()
    if (this.intentions.size > 0) return { kind: 'declined', reason: 'stopping' }
    const [missed, hasStoreAnswered] = await Promise.all([
      this.findMissed(peers),
      deps.probeStore(PING_TIMEOUT_MS),
    ])
    // An attempt that begins after this request has arrived will find its sender declining. A stop
    // without the check asks nobody, so it is looked for last.
    if (deps.isStopping()) return { kind: 'declined', reason: 'stopping' }
    const { record, availability } = this.assess() ?? {}
    const can = (role: QuorumRole): boolean => availability?.capable[role].has(self) === true
    const live = new Set(deps.view().members.flatMap((it) => (isLiveMember(it) ? it.hostId : [])))
    const servesAllReplicas = (record?.members ?? []).every(
      (it) => isTieBreaker(it) || !live.has(it.hostId) || deps.servesCoordinator(it.hostId),
    )
    const roles = {
      replica: hasStoreAnswered && can('replica') && servesAllReplicas,
      ringVoter: can('ringVoter'),
      lockVoter: can('lockVoter'),
    }
    return { kind: 'confirmed', epoch: record?.epoch ?? 0, roles, missed }
  }

  /** The node that asks may have just started, and so may not know who is unstable. */
  private async findMissed(peers: readonly HostId[]): Promise<HostId[]> {
    const live = this.deps.view().members.filter(isLiveMember)
    const isUsable = await Promise.all(
      peers.map(async (to) => {
        const peer = live.find(({ hostId }) => hostId === to)
        if (peer === undefined || this.isUnstable(to)) return false
        const body = encodeOrThrow(PingRequest, { to })
        return (await this.tryCall(peer.address, PING_METHOD, body, PING_TIMEOUT_MS)) !== undefined
      }),
    )
    return peers.filter((_, i) => isUsable[i] !== true)
  }

  private isUnstable(hostId: HostId): boolean {
    const { evidence, now } = this.deps.recent()
    return findInstability(evidence(hostId), now) !== undefined
  }

  private decode<Request extends { readonly to: HostId }>(
    codec: Codec<Request>,
    body: Uint8Array,
  ): Request {
    const request = decodePrefix(codec, body)
    if (request?.to !== this.deps.self())
      throw new Error('the request is malformed, or meant for another node')
    return request
  }

  /** @returns undefined if the call fails, for whatever reason */
  private tryCall(...request: Parameters<SafeStopDeps['call']>): Promise<Uint8Array | undefined> {
    return this.deps.call(...request).catch(() => undefined)
  }
}
