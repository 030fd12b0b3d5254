/**
 * Coverage counters for a ring-change run. A count that stays 0 across a whole swarm means that the
 * case was never tested.
 */
import { INITIAL_LONG_SPAN_COUNTS } from '../long-spans.ts'

export const INITIAL_RING_COUNTS = {
  ...INITIAL_LONG_SPAN_COUNTS,
  'ballots won': 0,
  'ballots lost': 0,
  'catch-ups': 0,
  /** Nodes that found themselves without a quorum of voters. */
  'nodes without quorum': 0,
  /** Barriers that were passed without waiting for slow nodes. */
  'slow nodes skipped': 0,
  /** Nodes that stopped voting because their disk is stale. */
  'stale ring voters': 0,
  'majorities lost': 0,
  /** Runs that ended with a sound ring, so that all checks of warnings and waits applied. */
  'quiet ends': 0,
  /** Repairs on an agent's own schedule that had to end within their documented time. */
  'repair deadlines': 0,
  'datacenters lost': 0,
  /** The loss of a datacenter in a ring with a tie-breaker. */
  'ties broken': 0,
  /** Rings whose time bounds were checked beside gossip-only members. */
  'rings beside members': 0,
  /** What happened to rings while application hosts ran. */
  'restarts beside hosts': 0,
  'recoveries beside hosts': 0,
  'rebuilds beside hosts': 0,
  'disks lost': 0,
  'datacenters removed': 0,
  'rings recovered online': 0,
  /** Datacenter removals that were cancelled, or withdrawn because the datacenter returned. */
  'removals abandoned': 0,
  'stale disks restored': 0,
  'lost disks found again': 0,
  /** Movements by kind, and by the stage that they entered. */
  'join prepare': 0,
  'join read-new': 0,
  'leave prepare': 0,
  'leave read-new': 0,
  'remove prepare': 0,
  'remove read-new': 0,
  'replace prepare': 0,
  'replace read-new': 0,
  'exchange prepare': 0,
  'exchange read-new': 0,
  'rebalance prepare': 0,
  'rebalance read-new': 0,
  'alter prepare': 0,
  'alter read-new': 0,
  'aborts from prepare': 0,
  'aborts from read-new': 0,
  'movements done': 0,
  'successors joined': 0,
  /** Disks that a script deleted, because an agent had confirmed that their nodes had left. */
  'disks deleted': 0,
  /** Decommissions that the tracker of `--wait` has reported as done. */
  'waits confirmed': 0,
  /** Records that begin a handover or a reset of the lock voters, and that were judged in full. */
  'lock voter changes checked': 0,
  /** Completed one-for-one exchanges, whose lock voters or shares were judged. */
  'exchanges among live members': 0,
  'exchanges for another weight': 0,
  'nodes moved in batches': 0,
  /** Cancelled joins and leaves whose batch went on, by the stage from which they ended. */
  'withdrawals in prepare': 0,
  'withdrawals in back': 0,
  /** Removals that an operator confirmed although they lose data. */
  'removals with data loss': 0,
  'state write failures': 0,
  'clock errors detected': 0,
  'advice followed': 0,
  /** Change requests that their agent withdrew. */
  'requests withdrawn': 0,
  /** Ballots that failed because the member to remove was still responding. */
  'removals voted down': 0,
  /** Movements in which each range was streamed from one source. */
  'single-source streams': 0,
  /** Movements in which some range was merged from several sources. */
  'multi-source streams': 0,
  /** Rows that a new replica had to have when it was first read. */
  'streamed rows checked': 0,
  'ranges dropped': 0,
  reads: 0,
  writes: 0,
  /** Requests that a replica rejected because of their epoch. */
  'stale-epoch rejections': 0,
  'operations retried': 0,
  'read repairs': 0,
  snapshots: 0,
  'purge watermarks raised': 0,
  'tombstones purged': 0,
  /** Replicas that repair found to have lost rows. */
  'replicas with lost rows': 0,
  'rows lost': 0,
  /** Deleted rows that a restored backup brought back. */
  'rows back from a backup': 0,
  'stale disks detected': 0,
  /** Replicas that started without the end of their log, and knew it. */
  'logs lost': 0,
  'lost logs repaired': 0,
  /** The verdicts that drills acted on. */
  'safe stops': 0,
  'stops refused beside another': 0,
  'stops refused for a blocked link': 0,
  'blocked links reported': 0,
  /** Writes that failed before their connections were replaced. */
  'writes on dead connections': 0,
  'stops beside a hung store': 0,
  'tolerated failures': 0,
  'verdicts while a movement waits': 0,
  'outages compared': 0,
  'clean diagnoses': 0,
  'reports without missed writes': 0,
  'repairs without a member': 0,
  'snapshots refused': 0,
  /** Snapshots of one point in time that had a write which began after they were requested. */
  'snapshots beside writes': 0,
  'hints left with their coordinator': 0,
  /** Upgrades of a node from an older build. */
  'nodes upgraded': 0,
  /** Lost connections of external stores. */
  'stores disconnected': 0,
  'stores compared': 0,
  'stores up to date': 0,
  'writes on a full disk': 0,
  'rows corrupted': 0,
  /** Corrupt rows that were restored or overwritten. */
  'corrupt rows restored': 0,
  /** Rows that were rewritten with a future timestamp. */
  'future timestamps': 0,
  'writes repeated': 0,
  /** What the application saw. */
  'messages delivered': 0,
  'messages not delivered': 0,
  'locks taken from a live holder': 0,
  'shards handed over': 0,
  'hanging stops of shards': 0,
  'answers that outlast their owner': 0,
  'graceful stops': 0,
  /** Failed client operations, by error code. */
  'operations fenced': 0,
  'operations unavailable': 0,
  'operations rejected': 0,
  'operations timed out': 0,
} as const

/** The names of the checks, as they are shown with a violation. */
export type RingCheckName =
  | 'adjacency'
  | 'advice'
  /** Detection, traffic or work has grown with the age of the cluster. */
  | 'aging'
  /** An acknowledged write is hidden by an earlier one with a higher timestamp. */
  | 'ahead'
  /** A replica misses a write, and no node reports it. */
  | 'behind'
  | 'chain'
  /** A message arrives out of order or twice, or its sender is told the wrong outcome. */
  | 'channels'
  | 'connections'
  | 'deletion'
  /** The doctor finds nothing, although a replica or a voter does not work, or reports a sound link. */
  | 'doctor'
  | 'downtime'
  /** A command does not do what its dry run said, or a refused one has an effect. */
  | 'dry run'
  /** An exchange splits, or weakens the lock voters or the balance. */
  | 'exchange'
  /** The ring does not survive the loss of one of three datacenters, or heal after its return. */
  | 'failover'
  /** A purge watermark is above a row that its replica lacks. */
  | 'floors'
  /** A member was removed without justification. */
  | 'giving up'
  /** A handover does not end, or the application does not work after the faults. */
  | 'handover'
  | 'history'
  /** An application host loses its ring, misleads its clients, or blocks a rebuild unnamed. */
  | 'hosts'
  /** An outage keeps a dead node of another datacenter in the ring. */
  | 'independence'
  /** A table, a queue or a disk stays larger than the living cluster needs. */
  | 'level'
  | 'liveness'
  /** A change moves data in a datacenter that it does not concern. */
  | 'locality'
  /** A record breaks an invariant of the lock voters. */
  | 'lock voters'
  /** A lock passes on without notice to its holder, or without a higher token. */
  | 'locks'
  | 'lost'
  /** A current disk was reported as stale, or one that predates a repair was not. */
  | 'old rows'
  | 'missing rows'
  /** An agent, or `--wait`, confirms a decommission that has not happened. */
  | 'outcome'
  | 'overlap'
  | 'own disk'
  | 'own place'
  | 'plan'
  | 'policies'
  | 'progress'
  /** Requests fail in another number of ranges than the doctor reports. */
  | 'ranges'
  | 'removal'
  | 'repair'
  /** A replica is reported as complete and is not, or its repair waits for a node without its rows. */
  | 'repaired'
  /** A movement is rolled back again and again while the dead stay dead. */
  | 'repeats'
  | 'request order'
  /** A record costs the ring voters their live majority through deaths that were known. */
  | 'ring voters'
  /** A row is still corrupt at the end. */
  | 'rot'
  | 'rule cache'
  /** An agent made a false claim about an external store. */
  | 'sayings'
  /** A storage fault failed an unrelated operation. */
  | 'served'
  /** A change leaves a range on fewer nodes or racks, and no operator has accepted that. */
  | 'serving'
  /** An instance acts for a shard that it does not own, or starts one that is not saved. */
  | 'shards'
  | 'snapshot'
  /** Something stops working after a stop that was reported as safe. */
  | 'stop'
  /** A new replica is read without a row that all old ones had. */
  | 'streamed'
  | 'tokens'
  /** A wait outlasts its bound: for a dead member's replacement, a change, a safe stop or the status. */
  | 'waits'
  /** A finding or a warning in the log has no cause, names another node, or outlasts its cause. */
  | 'warnings'
  /** The cluster does not heal after an outage, or a policy removes a member that is coming back. */
  | 'way back'
  /** The ring does not reflect an operator's last request. */
  | 'wishes'
  | 'work'
  /** A write that was reported as not applied was read. */
  | 'undone'

export type RingCount = keyof typeof INITIAL_RING_COUNTS
export type RingCounts = Record<RingCount, number>
