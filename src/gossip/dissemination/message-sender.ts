/**
 * Composes and sends every message: header, body, what the receiver must hear first, then as many
 * piggybacked rumors as fit into the datagram. A rumor is the introduction of a member, its state
 * with the accusers, or its facts.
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

/** Bytes kept free in each datagram for encryption: nonce, tag and key id. */
export const ENCRYPTION_RESERVE = 40

/** Largest frame that is written to a stream, in bytes; longer repairs are sent in several. */
export const FRAME_MAX = 65536

/**
 * Bytes of the largest datagram that settings allow. Every node reads it, whatever its own setting: others may send
 * larger ones.
 */
export const DATAGRAM_MAX = 1400

/** Largest message that is read from a stream, in bytes. */
export const FRAME_LIMIT = 1048576

/** Bytes of a message that its parts leave free: the head, and the marks of sections. */
const HEAD_ROOM = 64

/** Where a message goes, and what travels with its body. */
export interface Dispatch {
  readonly to: Address
  readonly via: Channel
  /**
   * The row of the receiver, NO_ROW if unknown. What is said against the receiver goes before all
   * other rumors.
   */
  readonly row?: RowNumber
  /** Introduce this node, for a receiver that may not know it. */
  readonly introduce?: boolean
  /** Ask the receiver to introduce itself. */
  readonly whoAreYou?: boolean
  /** No rumors ride along: all room is for the parts of a repair. */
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
 * What is being written; it is empty between two messages, so all nodes of a process share it. A
 * writer of its own for each of ten thousand would be 660 MB.
 */
const frame = new Writer(FRAME_MAX)
const datagram = new Writer(DATAGRAM_MAX)

interface PostSettings {
  readonly datagram: number
  /** Whether the accused is told first. */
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

  /** How many bytes of parts a message on that channel may carry. */
  room(via: Channel): number {
    return (via === 'stream' ? FRAME_MAX : this.datagramLimit) - HEAD_ROOM
  }

  private compose(body: MessageBody, dispatch: Dispatch, parts: readonly Part[]): Writer {
    const out = dispatch.via === 'stream' ? frame.reset() : this.limited()
    // Whoever introduces itself says the time.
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
   * Whether the receiver must hear something even in a bare message: who this node is, or what is
   * said against the receiver.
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
   * Whether the message shows this node's wall clock: where one of the two does not know the other,
   * whose clock may be wrong, and in some pings.
   */
  private tellsTime(body: MessageBody, { introduce, whoAreYou }: Dispatch): boolean {
    if (introduce === true || whoAreYou === true) return true
    return body.kind === 'ping' && this.clocks.isTold(body.seq)
  }

  /**
   * Shows this node's wall clock. A receiver that is not known here has met few others to find the
   * time by, so where this clock is wrong it is also told the time of most clocks.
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

/** Who says that a member is suspect or down, as far as it is known here. */
export interface Accusers {
  accusers(row: RowNumber): readonly Accusation[]
  /** A verdict heard and passed on, though not yet believed here. */
  passed(row: RowNumber): Claim | undefined
}

/** Bytes of a datagram that are not facts: reserved ones, head, clock, the longest introduction. */
const BESIDE_FACTS = 354

/** Bytes of a fact in a rumor beyond what it counts for under the quota, at most. */
const MORE_THAN_WEIGHT = 8

/** Writes what this node holds of a member as rumors, as it stands when the message is made. */
export class RumorWriter {
  private readonly members: Members
  private readonly accusers: Accusers
  private readonly inline: number
  private readonly together: number
  private now: Millis = 0

  /**
   * @param inline the largest fact that rides in a datagram, in bytes
   * @param datagram the largest datagram, in bytes
   */
  constructor(members: Members, accusers: Accusers, inline: number, datagram: number) {
    this.members = members
    this.accusers = accusers
    this.inline = inline
    this.together = datagram - BESIDE_FACTS
  }

  /** Sets the time by which ages are told. */
  at(now: Millis): void {
    this.now = now
  }

  /** One rumor, as things stand. */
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
    // A peer may have told the greatest age that is believed, and since then it has grown.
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
   * Facts after a version while they are small, alone and together; from the first that is not on
   * only that they exist, so that a rumor always fits into some datagram.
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
   * All facts after a version while they fit, oldest first.
   * @returns the version that the reader then knows: the member's newest when all of them fitted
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
