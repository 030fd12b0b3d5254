/**
 * Manages the shared groups that the local application has joined: publishes them in gossip
 * metadata, tracks the other participants, and routes requests between participants.
 */
import { SHARES_METADATA_KEY, type ReservedKey } from '../../../base/metadata-keys.ts'
import type { Address, Millis } from '../../../base/machine.ts'
import { RpcError, type Service } from '../../../base/rpc.ts'
import {
  MAX_SHARED_GROUPS,
  isValidShardCount,
  MAX_SHARDS,
  decodeGroupMemberships,
  encodeGroupMemberships,
  type GroupMembership,
} from './shard-assignment.ts'
import { MAX_NAME_BYTES, type HostId } from '../../../gossip/identity.ts'
import type { Ring } from '../../../ring/ring.ts'
import type { ApplicationRpc } from '../../channels/agent/application-rpc.ts'
import type { EmittedEvent } from '../../../agent/events/event-types.ts'
import { validateLockName } from '../../locks/agent/locks.ts'
import {
  decodeShareRequest,
  decodeShareReply,
  encodeShareRequest,
  encodeShareReply,
} from './share-messages.ts'
import type { ShareRequest, ShareReply } from './share-messages.ts'
import { ShareError } from './share-error.ts'
import { SharedGroup, type GroupHost, type Share, type ShareOptions } from './shared-group.ts'
import type { Scope, Timer } from '../../../agent/system/scope.ts'

/** The RPC prefix of this service, and its only method. */
const RPC_SERVICE_NAME = 'share'
const RPC_METHOD = `${RPC_SERVICE_NAME}/ask`

/** What the shared groups need from the agent. */
export interface ShareHost extends Omit<GroupHost, 'send' | 'finishBeforeStop' | 'refreshOwners'> {
  readonly scope: Scope
  ring(): Ring
  /** Returns the value of a metadata key for every present member, including this agent. */
  getMetadata(key: string): ReadonlyMap<HostId, Uint8Array>
  /**
   * Sets or deletes a metadata entry of this agent.
   * @returns the reason if the entry was rejected
   */
  publish(key: ReservedKey, value: Uint8Array | null): string | undefined
  /** Epoch milliseconds by the clocks of most members. */
  time(): number
  /** Subscribes to all events for the lifetime of the agent. */
  subscribe(listener: (event: EmittedEvent) => void): void
  readonly rpc: Pick<ApplicationRpc, 'ask' | 'serve' | 'finishBeforeStop'>
}

/** A joined group, and the entry that advertises it to the other agents. */
interface JoinedGroup {
  readonly membership: GroupMembership
  readonly instance: SharedGroup
  /** Whether the agent has rejoined the group, which the application may take for closed. */
  readonly isReopened: boolean
}

export class SharedGroups implements Pick<Service, 'answer'> {
  private readonly host: ShareHost
  /** Keyed by name; at most `MAX_SHARED_GROUPS`. */
  private readonly groups = new Map<string, JoinedGroup>()
  /**
   * Groups that the application has left. Their assignment stays current until their shards have
   * stopped and their requests have ended. Bounded by the groups left at the same time.
   */
  private readonly leaving = new Set<SharedGroup>()
  /** The groups that `close` has left, by name, until they are joined again. */
  private readonly handedOver = new Map<string, SharedGroup>()
  /** Coalesces a burst of events into one recomputation. */
  private readonly refreshTimer: Timer

  constructor(host: ShareHost) {
    this.host = host
    this.refreshTimer = host.scope.timer(() => this.refreshOwners())
    host.subscribe((event) => {
      if (affectsAssignment(event)) this.refreshTimer.start(0)
    })
    host.rpc.serve(RPC_SERVICE_NAME, this)
  }

  /**
   * Joins a group.
   * @throws {ShareError}
   * @throws {RangeError} if the shard count is invalid
   */
  share(group: string, options: ShareOptions): Share {
    const { parts } = options
    validateGroup(group, parts)
    const joined = this.groups.get(group)
    if (joined?.isReopened === false)
      throw new ShareError('share.twice', `This instance has already joined the group ${group}.`)
    void joined?.instance.close()
    const { host } = this
    const groupHost: GroupHost = {
      ...host,
      // A getter, because an ephemeral agent may rejoin under a new host ID.
      get hostId() {
        return host.hostId
      },
      send: (to, request, timeout) => this.send(to, request, timeout),
      finishBeforeStop: (request) => host.rpc.finishBeforeStop(request),
      refreshOwners: () => this.refreshOwners(),
    }
    const instance = new SharedGroup(group, options, groupHost, () => {
      this.groups.delete(group)
      this.publish()
      this.leaving.add(instance)
      this.reassignLeavingGroup(instance)
    })
    this.join(instance, { isReopened: false })
    return instance
  }

  /** @throws {ShareError} */
  private join(instance: SharedGroup, { isReopened }: Pick<JoinedGroup, 'isReopened'>): void {
    const { group, parts } = instance
    const conflicting = this.listParticipants(group).find((each) => each.parts !== parts)
    if (conflicting !== undefined) throw createShardCountError(group, parts, conflicting.parts)
    const membership = { group, parts, since: this.host.time() }
    this.groups.set(group, { membership, instance, isReopened })
    const rejection =
      this.groups.size > MAX_SHARED_GROUPS
        ? `the limit is ${MAX_SHARED_GROUPS} groups`
        : this.publish()
    if (rejection !== undefined) {
      this.groups.delete(group)
      throw new ShareError('share.full', `Cannot join the group ${group}: ${rejection}.`)
    }
    this.handedOver.delete(group)
    this.refreshTimer.start(0)
  }

  get joinedGroups(): readonly SharedGroup[] {
    return [...this.groups.values()].map(({ instance }) => instance)
  }

  /**
   * Leaves all groups. Resolves once other instances can take over the shards.
   * @param deadline when the wait for the application's callbacks ends
   */
  async close(deadline: Millis): Promise<void> {
    for (const instance of this.joinedGroups) this.handedOver.set(instance.group, instance)
    const all = [...this.joinedGroups, ...this.leaving]
    await Promise.all(all.map((instance) => instance.closeBy(deadline)))
  }

  /** Rejoins the groups that a completed `close` has left, unless the application has closed them. */
  reopen(): void {
    for (const instance of this.handedOver.values()) {
      if (instance.wasClosedByApplication) continue
      try {
        this.join(instance, { isReopened: true })
        this.leaving.delete(instance)
        instance.reopen()
      } catch (error) {
        if (!(error instanceof ShareError)) throw error
        this.warn(instance.group, error)
      }
    }
    this.handedOver.clear()
  }

  async answer(method: string, body: Uint8Array, from: Address): Promise<Uint8Array> {
    const request = method === RPC_METHOD ? decodeShareRequest(body) : undefined
    if (request === undefined) throw new Error(`malformed ${method} request`)
    const joined = this.groups.get(request.group)
    // The requester's view is outdated or ahead: this instance is not a participant. Make it retry.
    if (joined === undefined) return encodeShareReply({ kind: 'elsewhere', owner: '' })
    return encodeShareReply(await joined.instance.handleRequest(request, from))
  }

  private async send(to: HostId, request: ShareRequest, timeout: number): Promise<ShareReply> {
    if (this.host.scope.isClosed) throw new RpcError('closed', 'the agent has stopped')
    const reply = decodeShareReply(
      await this.host.rpc.ask(to, RPC_METHOD, encodeShareRequest(request), { timeout }),
    )
    if (reply === undefined) throw new Error(`malformed response from ${to}`)
    return reply
  }

  private refreshOwners(): void {
    const ring = this.host.ring()
    for (const instance of this.leaving)
      if (instance.isFinished) this.leaving.delete(instance)
      else this.reassignLeavingGroup(instance)
    for (const [group, { membership, instance }] of this.groups) {
      const all = this.listParticipants(group)
      const [first = membership] = all
      if (first.parts !== membership.parts) {
        const why = createShardCountError(group, membership.parts, first.parts)
        this.warn(group, why)
        void instance.closeWithError(why)
      } else {
        const compatible = all.filter(({ parts }) => parts === membership.parts)
        instance.reassignShards(ring, new Set(compatible.map(({ hostId }) => hostId)))
      }
    }
  }

  /**
   * Assigns the shards to the instances that remain. None remains if the group was left because it
   * has another shard count.
   */
  private reassignLeavingGroup(instance: SharedGroup): void {
    const all = this.listParticipants(instance.group)
    const remaining = all.filter(({ parts }) => parts === instance.parts && parts === all[0]?.parts)
    instance.reassignShards(this.host.ring(), new Set(remaining.map(({ hostId }) => hostId)))
  }

  /** Returns the present participants, in the order in which they joined the group. */
  private listParticipants(group: string): (GroupMembership & { readonly hostId: HostId })[] {
    return [...this.host.getMetadata(SHARES_METADATA_KEY)]
      .flatMap(([hostId, bytes]) =>
        decodeGroupMemberships(bytes)
          .filter((membership) => membership.group === group)
          .map((membership) => ({ ...membership, hostId })),
      )
      .sort((a, b) => a.since - b.since || (a.hostId < b.hostId ? -1 : 1))
  }

  private warn(group: string, { code, message, next }: ShareError): void {
    this.host.warn(`shard group ${group}: ${code}`, `${message} ${next}`)
  }

  private publish(): string | undefined {
    const all = [...this.groups.values()].map(({ membership }) => membership)
    return this.host.publish(SHARES_METADATA_KEY, encodeGroupMemberships(all))
  }
}

/** Whether an event may have changed the ring or the participants. */
function affectsAssignment({ event, details }: EmittedEvent): boolean {
  if (event !== 'member.facts') return event.startsWith('member.') || event === 'ring.changed'
  const { keys } = details
  return Array.isArray(keys) && keys.includes(SHARES_METADATA_KEY)
}

function validateGroup(group: string, parts: number): void {
  try {
    validateLockName(group)
  } catch (error) {
    throw new ShareError('share.name', 'The group name is invalid.', error)
  }
  if (Buffer.byteLength(group) > MAX_NAME_BYTES)
    throw new ShareError('share.name', `The group name is longer than ${MAX_NAME_BYTES} bytes.`)
  if (!isValidShardCount(parts))
    throw new RangeError(`parts must be a power of two up to ${MAX_SHARDS}, not ${parts}`)
}

function createShardCountError(
  group: string,
  localCount: number,
  clusterCount: number,
): ShareError {
  const message = `The group ${group} has ${clusterCount} shards on other instances, but ${localCount} on this one.`
  return new ShareError('share.parts', message)
}
