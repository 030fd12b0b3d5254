/**
 * Switches with which the simulator turns this protocol into its SWIM and Lifeguard baselines. Each
 * replaces an optimization that no setting disables with what memberlist or Serf does. They are not
 * settings: an agent never sets one.
 */
export interface BaselineSwitches {
  /** Gossip rounds run on a fixed tick, instead of at once when an update arrives. */
  readonly fixedRounds?: boolean
  /** A failure spreads at the normal pace, without urgent rounds. */
  readonly noUrgentRounds?: boolean
  /** A new member is gossiped as often as any update, however many duplicates arrive. */
  readonly noFeedback?: boolean
  /** A rumor ends at its send limit, even under packet loss. */
  readonly noSpentRumors?: boolean
  /** Gossip that a member is alive is believed, so a joining node contacts only its seeds. */
  readonly trustsRumors?: boolean
  /** A leave or drain spreads by gossip alone. */
  readonly gossipedDeparture?: boolean
  /** A suspect gossips its refutation, without also replying to the node that notified it. */
  readonly gossipedRefutation?: boolean
  /**
   * Only pings tell a member that it is suspected, and no message tells it that it is down. Instead,
   * gossip rounds still include it for 30 s.
   */
  readonly noStateNotices?: boolean
  /** Whole tables are exchanged periodically, instead of differences as soon as hashes differ. */
  readonly periodicSync?: boolean
  /** Each down member is tried about once in 30 s, whatever `reconnectRate` is. */
  readonly slowReconnect?: boolean
  /** All relays are random, and a member that acked only through one gets no extra probes. */
  readonly noLinkTracking?: boolean
  /** Timeouts that expire during a pause of this process count like any other. */
  readonly noPauseDetection?: boolean
  /**
   * Each relay that sends no nack raises the local health score. The score multiplies the timeouts of
   * probes, and their interval by its full value.
   */
  readonly lifeguardHealth?: boolean
  /** A cluster that is too small for all confirmations uses the minimum suspicion timeout. */
  readonly allOrNoConfirmations?: boolean
}
