/**
 * Detects that the cluster is overloaded: several members respond later than usual. Local health
 * covers a node that is slow itself. But the nodes that still have time can keep the slow ones
 * saturated with gossip, and then suspect them, which causes more of it.
 *
 * A response is the ack of a ping or the refutation of a suspicion. A node pings only a few members
 * per second, so in a large cluster it may miss the slow ones. It hears every refutation.
 *
 * An ack is compared with the member's long-term level, so a distant or permanently slow member is no
 * sign of overload. A refutation is compared with the current gossip interval. Otherwise the slower
 * gossip of an overload would make refutations later, and so increase that overload.
 */
import { BoundedMap } from '../../base/bounded-map.js'
import type { Millis } from '../../base/machine.js'
import { exp } from '../../base/math.js'
import type { MemberIndex, MemberTable } from '../table/members.js'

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
  readonly lateness: Millis
  readonly receivedAt: Millis
}

/** A late response counts for longer in a larger cluster, where this node pings each member less often. */
const WINDOW_PER_MEMBER_MS: Millis = 200
/** Two heartbeats by default. */
const MIN_WINDOW_MS: Millis = 6000
const MAX_WINDOW_MS: Millis = 30_000
/** A refutation normally follows its suspicion within this many gossip rounds. */
const REFUTATION_ROUNDS = 5
/** The time constant with which a level follows longer round trips. */
const LEVEL_RISE_MS: Millis = 30_000
/** This many members must be late, or both others in a cluster of three. */
const MIN_LATE_MEMBERS = 3
const MAX_LATE_RESPONSES = 16
const MAX_DATACENTERS = 64

export class OverloadDetector {
  private readonly settings: OverloadSettings
  private readonly members: MemberTable
  /** Survives a member's restart, which is when it is most likely to be overloaded. */
  private readonly levels: Map<MemberIndex, Level>
  /** Stands in for the level of a member that has not been measured yet. */
  private readonly datacenterLevels = new BoundedMap<string, Level>(MAX_DATACENTERS)
  /** The members that responded late, and have not acked promptly since. */
  private readonly lateResponses = new BoundedMap<MemberIndex, LateResponse>(MAX_LATE_RESPONSES)

  constructor(settings: OverloadSettings, members: MemberTable) {
    this.settings = settings
    this.members = members
    this.levels = members.untilIndexFreed.createMap()
  }

  recordAck(index: MemberIndex, roundTrip: Millis, now: Millis): void {
    const { dc } = this.members.identity(index)
    const datacenterLevel = this.datacenterLevels.get(dc)
    const level = this.levels.get(index) ?? datacenterLevel
    this.datacenterLevels.set(dc, updateLevel(datacenterLevel, roundTrip, now))
    this.levels.set(index, updateLevel(level, roundTrip, now))
    const rise = roundTrip - (level?.roundTrip ?? roundTrip)
    const lateness = rise - this.settings.initialProbeTimeout
    if (lateness > 0) this.recordLateResponse(index, lateness, now)
    else this.lateResponses.delete(index)
  }

  /** @param silence the time from the suspicion to its refutation */
  recordRefutation(index: MemberIndex, silence: Millis, gossipInterval: Millis, now: Millis): void {
    const lateness = silence - REFUTATION_ROUNDS * gossipInterval
    if (lateness > 0) this.recordLateResponse(index, lateness, now)
  }

  private recordLateResponse(index: MemberIndex, lateness: Millis, now: Millis): void {
    this.lateResponses.delete(index)
    this.lateResponses.set(index, { lateness, receivedAt: now })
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

  /** By how much the latest responses of several members were late, or 0 if there is no overload. */
  extraTime(now: Millis): Millis {
    const needed = Math.min(MIN_LATE_MEMBERS, Math.max(2, this.members.presentOthers))
    if (this.lateResponses.size < needed) return 0
    const window = Math.min(
      MAX_WINDOW_MS,
      Math.max(MIN_WINDOW_MS, WINDOW_PER_MEMBER_MS * this.members.present),
    )
    const latenesses = [...this.lateResponses.values()]
      .filter(({ receivedAt }) => now - receivedAt <= window)
      .map(({ lateness }) => lateness)
      .sort((a, b) => b - a)
    return Math.min(this.settings.slowMemberTimeout, latenesses[needed - 1] ?? 0)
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
