/**
 * Manages the shared groups that the local application has joined: publishes them in gossip
 * metadata, tracks the other participants, and routes requests between participants.
 */
import type { Address } from '../../base/machine.js'
import type { Service } from '../../base/rpc.js'
import {
  GROUPS_MAX,
  isPartCount,
  PARTS_MAX,
  readShares,
  sharesBytes,
  SHARES_FACT,
  type Sharing,
} from '../../cluster/locks/sharing.js'
import { NAME_MAX, type HostId } from '../../gossip/identity.js'
import type { Ring } from '../../ring/ring.js'
import type { ProgramRpc } from '../programs/program-rpc.js'
import type { Announcement } from '../events/saying.js'
import { checkName } from './locks.js'
import { readShareAsk, readShareReply, shareAskBytes, shareReplyBytes } from './share-bytes.js'
import type { ShareAsk, ShareReply } from './share-bytes.js'
import { ShareError } from './share-error.js'
import { SharedGroup, type GroupHost, type Share, type ShareOptions } from './shared-group.js'

/** The RPC prefix of this service, and its only method. */
const SHARE = 'share'
const ASK = `${SHARE}/ask`

/** What the shared groups need from the agent. */
export interface ShareHost extends Omit<GroupHost, 'send' | 'look'> {
  ring(): Ring
  /** The ring's feature level, or the level at which the ring will be bootstrapped. */
  features(): number
  /** Returns the value of a metadata key for every present member, including this agent. */
  said(key: string): ReadonlyMap<HostId, Uint8Array>
  /**
   * Sets or deletes a metadata entry of this agent.
   * @returns the reason if the entry was rejected
   */
  publish(key: string, value: Uint8Array | null): string | undefined
  /** Epoch milliseconds by the clocks of most members. */
  time(): number
  /**
   * Subscribes to all events of the agent.
   * @returns a function that unsubscribes
   */
  subscribe(listener: (said: Announcement) => void): () => void
  readonly rpc: Pick<ProgramRpc, 'ask' | 'serve'>
}

/** A joined group, and the entry that advertises it to the other agents. */
interface HeldGroup {
  readonly sharing: Sharing
  readonly shared: SharedGroup
}

export class Shares implements Pick<Service, 'answer'> {
  private readonly host: ShareHost
  /** Keyed by name; at most `GROUPS_MAX`. */
  private readonly groups = new Map<string, HeldGroup>()
  /**
   * Groups that the application has left but whose shards are still stopping; bounded by the groups
   * left at the same time.
   */
  private readonly leaving = new Set<Promise<void>>()
  private looking: NodeJS.Immediate | undefined
  private readonly forget: () => void

  constructor(host: ShareHost) {
    this.host = host
    this.forget = host.subscribe((said) => {
      if (concerns(said)) this.lookSoon()
    })
    host.rpc.serve(SHARE, this)
  }

  /**
   * Joins a group.
   * @throws {ShareError}
   * @throws {RangeError} if the shard count is invalid
   */
  share(group: string, options: ShareOptions): Share {
    const { parts } = options
    check(group, parts)
    if (this.groups.has(group))
      throw new ShareError('share.twice', `This instance has already joined the group ${group}.`)
    const other = this.participants(group).find((each) => each.parts !== parts)
    if (other !== undefined) throw disagreement(group, parts, other.parts)
    const { host } = this
    const around: GroupHost = {
      ...host,
      // A getter, because an ephemeral agent may rejoin under a new host ID.
      get hostId() {
        return host.hostId
      },
      send: (to, ask, timeout) => this.send(to, ask, timeout),
      look: () => this.look(),
    }
    const shared = new SharedGroup(group, options, around, () => {
      this.groups.delete(group)
      this.publish()
      const left = shared.close()
      this.leaving.add(left)
      void left.finally(() => this.leaving.delete(left))
    })
    this.groups.set(group, { sharing: { group, parts, since: this.host.time() }, shared })
    const refused =
      this.groups.size > GROUPS_MAX ? `the limit is ${GROUPS_MAX} groups` : this.publish()
    if (refused !== undefined) {
      this.groups.delete(group)
      throw new ShareError('share.full', `Cannot join the group ${group}: ${refused}.`)
    }
    this.lookSoon()
    return shared
  }

  get here(): readonly SharedGroup[] {
    return [...this.groups.values()].map(({ shared }) => shared)
  }

  /** Leaves all groups. Resolves once other instances can take over the shards. */
  async close(): Promise<void> {
    this.forget()
    clearImmediate(this.looking)
    for (const { shared } of this.groups.values()) void shared.close()
    await Promise.all(this.leaving)
  }

  async answer(method: string, body: Uint8Array, by: Address): Promise<Uint8Array> {
    const ask = method === ASK ? readShareAsk(body) : undefined
    if (ask === undefined) throw new Error(`malformed ${method} request`)
    const held = this.groups.get(ask.group)
    // The requester's view is outdated or ahead: this instance is not a participant. Make it retry.
    if (held === undefined) return shareReplyBytes({ kind: 'elsewhere', owner: '' })
    return shareReplyBytes(await held.shared.answer(ask, by))
  }

  private async send(to: HostId, ask: ShareAsk, timeout: number): Promise<ShareReply> {
    const reply = readShareReply(await this.host.rpc.ask(to, ASK, shareAskBytes(ask), { timeout }))
    if (reply === undefined) throw new Error(`malformed response from ${to}`)
    return reply
  }

  /** Coalesces a burst of events into one recomputation. */
  private lookSoon(): void {
    this.looking ??= setImmediate(() => {
      this.looking = undefined
      this.look()
    })
  }

  private look(): void {
    const ring = this.host.ring()
    const features = this.host.features()
    for (const [group, { sharing, shared }] of this.groups) {
      const all = this.participants(group)
      const [first = sharing] = all
      if (first.parts !== sharing.parts) {
        const why = disagreement(group, sharing.parts, first.parts)
        this.host.warn(`${why.message} ${why.next}`)
        void shared.end(why)
      } else {
        const agreed = all.filter(({ parts }) => parts === sharing.parts)
        shared.look(ring, features, new Set(agreed.map(({ hostId }) => hostId)))
      }
    }
  }

  /** Returns the present participants, in the order in which they joined the group. */
  private participants(group: string): (Sharing & { readonly hostId: HostId })[] {
    return [...this.host.said(SHARES_FACT)]
      .flatMap(([hostId, bytes]) =>
        readShares(bytes)
          .filter((sharing) => sharing.group === group)
          .map((sharing) => ({ ...sharing, hostId })),
      )
      .sort((a, b) => a.since - b.since || (a.hostId < b.hostId ? -1 : 1))
  }

  private publish(): string | undefined {
    const all = [...this.groups.values()].map(({ sharing }) => sharing)
    return this.host.publish(SHARES_FACT, sharesBytes(all))
  }
}

/** Whether an event may have changed the ring or the participants. */
function concerns({ event, details }: Announcement): boolean {
  if (event !== 'member.facts') return event.startsWith('member.') || event === 'ring.changed'
  const { keys } = details
  return Array.isArray(keys) && keys.includes(SHARES_FACT)
}

function check(group: string, parts: number): void {
  try {
    checkName(group)
  } catch (error) {
    throw new ShareError('share.name', 'The group name is invalid.', error)
  }
  if (Buffer.byteLength(group) > NAME_MAX)
    throw new ShareError('share.name', `The group name is longer than ${NAME_MAX} bytes.`)
  if (!isPartCount(parts))
    throw new RangeError(`parts must be a power of two up to ${PARTS_MAX}, not ${parts}`)
}

function disagreement(group: string, own: number, others: number): ShareError {
  const message = `The group ${group} has ${others} shards on other instances, but ${own} on this one.`
  return new ShareError('share.parts', message)
}
