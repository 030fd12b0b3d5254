/**
 * Builds and sends every gossip message: the header, the body, any rumors that the receiver must
 * get, and then as many piggybacked rumors as fit. A rumor is a member's introduction (its full
 * identity), its state with accusers, or its metadata.
 */
import { Writer } from '../../base/bytes.js'
import type { Address, Channel, Hold, Millis } from '../../base/machine.js'
import { NAME_MAX } from '../identity.js'
import type { Outbox } from '../outbox.js'
import { isGone } from '../precedence.js'
import type { Clocks } from '../table/clocks.js'
import { SELF, type Members, type RowNumber } from '../table/members.js'
import type { Tombstones } from '../table/tombstones.js'
import type { ClusterIdentity } from '../wire/cluster-identity.js'
import { NUMBER_LIMIT, writeClaim, writeRumor, type Accusation, type Claim } from '../wire/claim.js'
import { closeSection, openSection, SECTION, writeHead, type PacketHead } from '../wire/codec.js'
import { factsAfter, weighFact } from '../wire/fact-set.js'
import type { MessageBody } from '../wire/message.js'
import { NEWS, type News, type Rumors } from './rumors.js'

/** Reserved in each datagram for the nonce, authentication tag and key ID. */
export const ENCRYPTION_RESERVE = 40

/** Larger anti-entropy exchanges are split into several frames. */
export const FRAME_MAX = 65536

/**
 * The largest datagram that the settings allow. Every node accepts this size regardless of its own
 * setting, since peers may be configured differently.
 */
export const DATAGRAM_MAX = 1400

export const FRAME_LIMIT = 1048576

/** Space reserved for the message header and the section headers. */
const HEAD_ROOM = 64

/** The destination of a message and what to include besides its body. */
export interface Dispatch {
  readonly to: Address
  readonly via: Channel
  /**
   * The receiver's member index, or `NO_ROW` if unknown. If the receiver is suspected or down, that
   * rumor is written first.
   */
  readonly row?: RowNumber
  /** Include this node's introduction, for a receiver that may not know it. */
  readonly introduce?: boolean
  /** Request an introduction from the receiver. */
  readonly whoAreYou?: boolean
  /** Do not piggyback queued rumors, for example to leave all space for anti-entropy sections. */
  readonly bare?: boolean
  /** Whether the stream stays open after this message. */
  readonly hold?: Hold | undefined
}

/** Writes one section's content. */
interface Part {
  readonly section: number
  readonly write: (out: Writer) => void
}

/**
 * Scratch writers, empty between messages, so all nodes in a process can share them. Separate
 * writers for 10,000 simulated nodes would take 660 MB.
 */
const frame = new Writer(FRAME_MAX)
const datagram = new Writer(DATAGRAM_MAX)

interface PostSettings {
  readonly datagram: number
  /** Whether a suspected member is notified directly (Lifeguard's buddy system). */
  readonly buddy: boolean
}

export class MessageSender {
  private readonly members: Members
  private readonly rumors: Rumors
  private readonly rumorWriter: RumorWriter
  private readonly tombstones: Pick<Tombstones, 'settled'>
  private readonly outbox: Outbox
  private readonly clocks: Pick<Clocks, 'isTold' | 'asks' | 'shown' | 'time'>
  private readonly datagramLimit: number
  private readonly clusterIdentity: ClusterIdentity
  private readonly buddy: boolean

  constructor(
    parts: {
      readonly members: Members
      readonly rumors: Rumors
      readonly rumorWriter: RumorWriter
      readonly tombstones: Pick<Tombstones, 'settled'>
      readonly outbox: Outbox
      readonly clocks: Pick<Clocks, 'isTold' | 'asks' | 'shown' | 'time'>
    },
    clusterIdentity: ClusterIdentity,
    settings: PostSettings,
  ) {
    this.members = parts.members
    this.rumors = parts.rumors
    this.rumorWriter = parts.rumorWriter
    this.tombstones = parts.tombstones
    this.outbox = parts.outbox
    this.clocks = parts.clocks
    this.clusterIdentity = clusterIdentity
    this.buddy = settings.buddy
    this.datagramLimit = settings.datagram - ENCRYPTION_RESERVE
  }

  /** Sends one message. @returns its size in bytes */
  send(body: MessageBody, dispatch: Dispatch, parts: readonly Part[] = []): number {
    const bytes = this.compose(body, dispatch, parts).take()
    this.outbox.send(dispatch.to, bytes, dispatch.via, dispatch.hold)
    return bytes.length
  }

  /** The number of bytes available for section contents in one message on this channel. */
  room(via: Channel): number {
    return (via === 'stream' ? FRAME_MAX : this.datagramLimit) - HEAD_ROOM
  }

  private compose(body: MessageBody, dispatch: Dispatch, parts: readonly Part[]): Writer {
    const out = dispatch.via === 'stream' ? frame.reset() : this.limited()
    // Requesting an introduction also gets the peer's clock, which is sent with every introduction.
    const asksTime = body.kind === 'ping' && this.clocks.asks
    writeHead(out, this.head(dispatch.whoAreYou === true || asksTime), body)
    if (dispatch.introduce === true) this.writeClusterName(out)
    if (this.tellsTime(body, dispatch)) this.writeClock(out, dispatch)
    for (const part of parts) {
      const mark = openSection(out, part.section)
      part.write(out)
      closeSection(out, mark)
    }
    const owes = this.owes(dispatch)
    if (!owes && (dispatch.bare === true || !this.rumors.pending)) return out
    return this.withRumors(out, dispatch)
  }

  private limited(): Writer {
    return datagram.reset(this.datagramLimit)
  }

  private withRumors(out: Writer, dispatch: Dispatch): Writer {
    const mark = openSection(out, SECTION.rumors)
    if (out.full) {
      out.rewind(mark)
      return out
    }
    if (dispatch.introduce === true) this.introduceSelf(out)
    if (dispatch.row !== undefined && this.isAccused(dispatch.row)) {
      this.attempt(out, () => this.rumorWriter.state(out, dispatch.row ?? SELF))
    }
    if (dispatch.bare !== true) {
      this.rumors.fill(out, this.members.present, (into, news) => this.rumorWriter.news(into, news))
    }
    closeSection(out, mark)
    return out
  }

  private introduceSelf(out: Writer): void {
    this.attempt(out, () => this.rumorWriter.introduce(out, SELF))
    this.attempt(out, () => this.rumorWriter.inlineFacts(out, SELF, 0))
  }

  private attempt(out: Writer, write: () => void): void {
    const mark = out.length
    write()
    if (out.full) out.rewind(mark)
  }

  /**
   * Whether the message needs a rumor section even without piggybacking: for this node's
   * introduction, or to notify the receiver that it is not considered alive.
   */
  private owes(dispatch: Dispatch): boolean {
    return (
      dispatch.introduce === true || (dispatch.row !== undefined && this.isAccused(dispatch.row))
    )
  }

  private isAccused(row: RowNumber): boolean {
    if (row <= SELF || !this.members.has(row)) return false
    const state = this.members.state(row)
    return state !== 'alive' && (this.buddy || state !== 'suspect')
  }

  private writeClusterName(out: Writer): void {
    const mark = openSection(out, SECTION.cluster)
    out.text(this.clusterIdentity.name, NAME_MAX)
    out.text(this.clusterIdentity.id, NAME_MAX)
    closeSection(out, mark)
  }

  /**
   * The wall clock is included in introductions and requests for one, since an unknown node's clock
   * may be wrong, and in some pings.
   */
  private tellsTime(body: MessageBody, { introduce, whoAreYou }: Dispatch): boolean {
    if (introduce === true || whoAreYou === true) return true
    return body.kind === 'ping' && this.clocks.isTold(body.seq)
  }

  /**
   * Writes this node's wall clock. An unknown receiver has probably sampled few other clocks, so if
   * the local clock is wrong, the cluster's median time is included too.
   */
  private writeClock(out: Writer, { whoAreYou }: Dispatch): void {
    const { shown, time } = this.clocks
    const mark = openSection(out, SECTION.clock)
    out.u48(Math.max(0, shown))
    if (whoAreYou === true && time !== Math.round(shown)) out.u48(Math.max(0, time))
    closeSection(out, mark)
  }

  private head(whoAreYou: boolean): PacketHead {
    return {
      cluster: this.clusterIdentity.mark,
      sender: this.members.ownTag,
      incarnation: this.members.ownIncarnation,
      digest: this.members.digest,
      whoAreYou,
      settled: this.tombstones.settled,
    }
  }
}

/** Looks up the nodes known to have reported a member as suspect or down. */
export interface Accusers {
  accusers(row: RowNumber): readonly Accusation[]
  /** Returns a down report that this node forwards but has not verified yet. */
  passed(row: RowNumber): Claim | undefined
}

/**
 * Datagram bytes unavailable for metadata: encryption overhead, header, clock and the longest
 * introduction.
 */
const BESIDE_FACTS = 354

/** The most by which an entry's encoded size exceeds its size under the quota. */
const MORE_THAN_WEIGHT = 8

/** Encodes rumors from the current contents of the member table at send time. */
export class RumorWriter {
  private readonly members: Members
  private readonly accusers: Accusers
  private readonly inline: number
  private readonly together: number
  private now: Millis = 0

  /**
   * @param inline the largest metadata value to send in a datagram, in bytes
   * @param datagram the maximum datagram size in bytes
   */
  constructor(members: Members, accusers: Accusers, inline: number, datagram: number) {
    this.members = members
    this.accusers = accusers
    this.inline = inline
    this.together = datagram - BESIDE_FACTS
  }

  /** Sets the current time, from which tombstone ages are computed. */
  at(now: Millis): void {
    this.now = now
  }

  /** Encodes a queued rumor using the member's current state. */
  news(out: Writer, news: News): void {
    const { row, what } = news
    if (!this.members.has(row)) return
    if ((what & NEWS.introduction) !== 0) this.introduce(out, row)
    else if ((what & NEWS.state) !== 0) this.state(out, row)
    if ((what & NEWS.facts) !== 0) this.inlineFacts(out, row, news.after)
  }

  introduce(out: Writer, row: RowNumber): void {
    const { identity, state, incarnation } = this.members.member(row)
    const past = Math.floor((this.now - this.members.since(row)) / 1000)
    // Clamp the age: a peer may have sent the maximum valid age, and it has grown since.
    const age = isGone(state) ? Math.min(Math.max(0, past), NUMBER_LIMIT - 1) : 0
    writeRumor(out, { kind: 'introduction', identity, state, incarnation, age })
  }

  state(out: Writer, row: RowNumber): void {
    const passed = this.accusers.passed(row)
    if (passed !== undefined) return writeClaim(out, passed)
    const state = this.members.state(row)
    const disputed = state === 'suspect' || state === 'down'
    writeClaim(out, {
      about: this.members.tag(row),
      state,
      incarnation: this.members.incarnation(row),
      accusers: disputed ? this.accusers.accusers(row) : [],
    })
  }

  /**
   * Writes the metadata entries after a version, up to the inline size limits. At the first entry
   * that is too large it writes a version notice instead, so that the rumor always fits in a
   * datagram.
   */
  inlineFacts(out: Writer, row: RowNumber, after: number): void {
    const about = this.members.tag(row)
    let used = 0
    for (const claim of factsAfter(about, this.members.facts(row), after)) {
      used += weighFact(claim) + MORE_THAN_WEIGHT
      if ((claim.value?.length ?? 0) > this.inline || used > this.together) {
        const version = this.members.version(row)
        return writeRumor(out, { kind: 'version', about, version })
      }
      writeRumor(out, claim)
    }
  }

  /**
   * Writes as many metadata entries after a version as fit, oldest first.
   * @returns the version that the receiver will have reached, which is the member's latest if all
   *   entries fit
   */
  facts(out: Writer, row: RowNumber, after: number): number {
    let reached = after
    for (const claim of factsAfter(this.members.tag(row), this.members.facts(row), after)) {
      const mark = out.length
      writeRumor(out, claim)
      if (out.full) {
        out.rewind(mark)
        return reached
      }
      reached = claim.version
    }
    return this.members.version(row)
  }
}
