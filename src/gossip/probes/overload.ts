/**
 * Detects that the cluster is overloaded: a share of the members responds later than usual. Local
 * health covers a node that is slow itself. But the nodes that still have time can keep the slow ones
 * saturated with gossip, and then suspect them, which causes more of it.
 *
 * A response is the ack of a ping or the refutation of a suspicion. A node hears every refutation, and
 * pings every suspect, so the threshold grows with the cluster. Only its routine pings are as few at any
 * size. Their acks are a sample of the members, of which three late ones are already such a share.
 *
 * An ack is compared with the member's long-term level, so a distant or permanently slow member is no
 * sign of overload. A refutation is compared with the current gossip interval. Otherwise the slower
 * gossip of an overload would make refutations later, and so increase that overload.
 */
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import type { Millis } from '../../base/machine.ts'
import { exp } from '../../base/math.ts'
import { SELF, type MemberIndex, type MemberTable } from '../table/members.ts'

interface OverloadSettings {
  /** An ack is late if it exceeds the member's level by more than this. */
  readonly initialProbeTimeout: Millis
  /** Limits the extra time. */
  readonly slowMemberTimeout: Millis
}

/** The long-term level of a round trip. */
interface Level {
  readonly roundTrip: Millis
  readonly updatedAt: Millis
}

interface LateResponse {
  readonly index: MemberIndex
  /** Whether the member was late for a routine ping. */
  readonly isSampled: boolean
  readonly lateness: Millis
  readonly receivedAt: Millis
}

/** A late response counts for longer in a larger cluster, where this node pings each member less often. */
const WINDOW_PER_MEMBER_MS: Millis = 200
/** Two heartbeats by default. */
const MIN_WINDOW_MS: Millis = 6000
/** In a longer window, the share of late members would grow with the cluster. */
const MAX_WINDOW_MS: Millis = 12_000
/** The sample is small, so its responses count for longer. */
const MAX_SAMPLE_WINDOW_MS: Millis = 30_000
/** A refutation normally follows its suspicion within this many gossip rounds. */
const REFUTATION_ROUNDS = 5
/** The time constant with which a level follows longer round trips. */
const LEVEL_RISE_MS: Millis = 30_000
/** One in this many members must be late. In a large cluster, a few always are. */
const MEMBERS_PER_LATE_MEMBER = 20
/** So must at least this many, or both others in a cluster of three. */
const MIN_LATE_MEMBERS = 3
const MAX_DATACENTERS = 64

export class OverloadDetector {
  private readonly settings: OverloadSettings
  private readonly members: MemberTable
  /** Survives a member's restart, which is when it is most likely to be overloaded. */
  private readonly levels: Map<MemberIndex, Level>
  /** Stands in for the level of a member that has not been measured yet. */
  private readonly datacenterLevels = new BoundedMap<string, Level>(MAX_DATACENTERS)
  /**
   * The last late response of each member that has not acked promptly since, by descending lateness.
   * Bounded by the members.
   */
  private lateResponses: LateResponse[] = []

  constructor(settings: OverloadSettings, members: MemberTable) {
    this.settings = settings
    this.members = members
    this.levels = members.untilIndexFreed.createMap()
  }

  /** @param isRoutine false if the member was pinged because it had been silent */
  recordAck(index: MemberIndex, roundTrip: Millis, now: Millis, isRoutine = true): void {
    if (this.members.isDispensable(index)) return
    const { dc } = this.members.identity(index)
    const datacenterLevel = this.datacenterLevels.get(dc)
    const level = this.levels.get(index) ?? datacenterLevel
    this.datacenterLevels.set(dc, updateLevel(datacenterLevel, roundTrip, now))
    this.levels.set(index, updateLevel(level, roundTrip, now))
    const rise = roundTrip - (level?.roundTrip ?? roundTrip)
    const lateness = rise - this.settings.initialProbeTimeout
    if (lateness > 0) this.recordLateResponse(index, lateness, isRoutine, now)
    else this.dropResponses(index, now)
  }

  /** @param silence the time from the suspicion to its refutation */
  recordRefutation(index: MemberIndex, silence: Millis, gossipInterval: Millis, now: Millis): void {
    const lateness = silence - REFUTATION_ROUNDS * gossipInterval
    if (lateness > 0 && !this.members.isDispensable(index))
      this.recordLateResponse(index, lateness, false, now)
  }

  private recordLateResponse(
    index: MemberIndex,
    lateness: Millis,
    isRoutine: boolean,
    now: Millis,
  ): void {
    const last = this.lateResponses.find((each) => each.index === index)
    const isSampled = isRoutine || (last?.isSampled === true && this.isRecent(last, now))
    const response = { index, lateness, isSampled, receivedAt: now }
    this.dropResponses(index, now)
    const position = this.lateResponses.findLastIndex((each) => each.lateness >= lateness)
    this.lateResponses.splice(position + 1, 0, response)
  }

  /** Drops the late response of a member, and those that have expired. */
  private dropResponses(index: MemberIndex, now: Millis): void {
    if (this.lateResponses.length === 0) return
    this.lateResponses = this.lateResponses.filter(
      (each) => each.index !== index && this.isRecent(each, now),
    )
  }

  private isRecent({ isSampled, receivedAt }: LateResponse, now: Millis): boolean {
    const window = Math.max(MIN_WINDOW_MS, WINDOW_PER_MEMBER_MS * this.members.presentFor(SELF))
    return now - receivedAt <= Math.min(window, isSampled ? MAX_SAMPLE_WINDOW_MS : MAX_WINDOW_MS)
  }

  /**
   * Keeps the levels of present members and their datacenters as fresh as their acks would have.
   * @internal
   */
  skipProbes(duration: Millis): void {
    const renew = (level: Level): Level => ({ ...level, updatedAt: level.updatedAt + duration })
    const datacenters = new Set<string>()
    for (const [index, level] of this.levels) {
      if (!this.members.isPresent(index)) continue
      this.levels.set(index, renew(level))
      datacenters.add(this.members.identity(index).dc)
    }
    for (const dc of datacenters) {
      const level = this.datacenterLevels.get(dc)
      if (level !== undefined) this.datacenterLevels.set(dc, renew(level))
    }
  }

  /** By how much the latest responses of enough members were late, or 0 if there is no overload. */
  extraTime(now: Millis): Millis {
    const present = this.members.presentFor(SELF)
    const presentOthers = present - (this.members.isPresent(SELF) ? 1 : 0)
    const minimum = Math.min(MIN_LATE_MEMBERS, Math.max(2, presentOthers))
    if (this.lateResponses.length < minimum) return 0
    const needed = Math.max(minimum, Math.ceil(present / MEMBERS_PER_LATE_MEMBER))
    let inCluster = 0
    let inSample = 0
    for (const response of this.lateResponses) {
      if (!this.isRecent(response, now)) continue
      inCluster++
      if (response.isSampled) inSample++
      if (inCluster >= needed || inSample >= minimum)
        return Math.min(this.settings.slowMemberTimeout, response.lateness)
    }
    return 0
  }
}

/**
 * A level falls at once and rises slowly. Queues make round trips vary, so some stay short and keep
 * the level low for as long as an overload lasts. A longer link makes all of them longer.
 */
function updateLevel(level: Level | undefined, roundTrip: Millis, now: Millis): Level {
  if (level === undefined || roundTrip <= level.roundTrip) return { roundTrip, updatedAt: now }
  const remaining = (roundTrip - level.roundTrip) * exp((level.updatedAt - now) / LEVEL_RISE_MS)
  return { roundTrip: roundTrip - remaining, updatedAt: now }
}
