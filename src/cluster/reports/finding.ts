/**
 * All kinds of findings of the doctor. Scripts and alerts go by the codes, so a code is never renamed and
 * never changes its meaning. The section of each in docs/runbook.md begins with the same words.
 */
import type { Advice } from '../../base/advice.js'
import type { HostId } from '../../gossip/identity.js'

export const FINDINGS = {
  'bind.loopback': 'an agent listens on loopback, and its seeds are on other hosts',
  'udp.blocked': 'a seed takes TCP connections and does not answer UDP',
  'address.family': 'an IPv4-only agent cannot reach a member that advertises an IPv6 address',
  'member.unreached': 'a member is suspected again and again: messages to it do not arrive',
  'member.suspected': 'a member is suspected again and again, and refutes it each time',
  'node.stalled': 'a node stands still from time to time',
  'api.open':
    'anybody who reaches the API of a node from another host can stop the node and change the ring',
  'seed.foreign': 'a seed of the asked agent belongs to another cluster',
  'program.too-old': 'the ring uses features that the asked agent does not know',
  'features.unused': 'all members support a newer feature level than the ring uses',
  'ring.none': 'there is no ring yet',
  'ring.several': 'an agent without a ring reaches two rings with the same name',
  'ring.founding': 'the ring is not founded yet: this agent waits for the other founders',
  'ring.too-large': 'no ring can be founded: the nodes want more tokens than a record can hold',
  'ring.foreign': 'a node belongs to another ring with the same name',
  'ring.frozen': 'the ring cannot change: too few voters are up',
  'ring.uneven': 'the fullest node holds much more than the mean of its rack',
  'voters.few': 'if one more voter fails, the ring cannot change',
  'voter.mute': 'a voter does not vote: its disk failed, or is an old copy',
  'locks.frozen': 'no lock can be granted: too few voters of the locks are up',
  'locks.resting': 'voters of the locks are up, and grant none for about a minute',
  'locks.old-disk': 'a node no longer votes on locks: its disk is an old copy',
  'database.unwritable': 'a database of Patroni takes no writes',
  'databases.full': 'the store in which Patroni keeps its databases is nearly full',
  'record.doubted': 'a node has a record of the ring that the voters do not confirm',
  'ranges.degraded': 'ranges miss a copy, but each still has a majority',
  'ranges.unavailable': 'some ranges have no majority of their copies',
  'keyspace.few-nodes': 'a keyspace wants more copies than there are nodes',
  'node.down': 'a member is down',
  'service.failing': 'a service that runs beside a node fails',
  'node.expiring': 'a member that is down will be removed soon (autoReplace)',
  'node.behind': 'a node holds an older record of the ring',
  'store.behind': 'the store of a node uses an older record of the ring than the node',
  'node.outside': 'a node is no member of the ring',
  'node.banned': 'a node that left the ring, or was removed, still runs or is still listed',
  'name.shared': 'several members have the same name',
  'settings.differ':
    'a member was started with another --dc, --rack or --tokens than the ring has for it',
  'intent.waits': 'a requested change of the ring waits',
  'movement.waits': 'a movement of ranges waits',
  'copy.waits': 'a copy of rows waits',
  'clock.differs': 'the clock of a node differs by more than a minute from most others',
  'clock.refused': 'a node started with a clock more than a year ahead, and the others ignore it',
  'encryption.partial': 'some agents still send or accept messages that are not encrypted',
  'key.rotation': 'the exchange of a key is not finished',
  'key.unknown': 'two nodes have different keyrings, and do not hear each other',
  'keyring.refused': 'a node cannot read its keyring, and continues with the former keys',
  'certificate.ends': 'the certificate of the API of a node ends soon, or has ended',
  'certificate.refused':
    'a node cannot read the new certificate of its API, and continues with the former one',
  'tokens.refused': 'a node cannot read its tokens file, or a line of it',
  'address.shut': 'a node no longer listens at one of its addresses',
  'disk.failing': 'a node could not write its state to its disk',
  'state.lost': 'the disk of a node has lost writes to its state',
  'rows.refused': 'a node refuses rows: its disk is too full, or its store fails',
  'rows.engine': 'the engine under the rows of a node breaks a rule of its contract',
  'replica.behind': 'a replica may lack rows that were written while it was away',
  'copies.unproved': 'the copies of a keyspace were not proved equal for a day',
  'rows.damaged': 'a node found damaged rows on its disk',
  'rows.lost': 'a replica had lost rows',
  'rows.old-disk': 'a replica came back with an earlier copy of its rows',
  'data.mixed': 'the members do not all keep rows in the same way',
} as const

export type FindingCode = keyof typeof FINDINGS

/**
 * One thing that blocks or endangers the ring, with what to do about it. A finding that another node
 * publishes of itself may have a code that this version does not know.
 */
export interface Finding<Code extends string = FindingCode> extends Advice {
  readonly code: Code
  /** The name of the node concerned; absent where the finding concerns the whole ring. */
  readonly node?: string
  /** The database of Patroni concerned. */
  readonly database?: string
  /** Whether it stops the ring or loses data, now or with the next failure. */
  readonly grave: boolean
  /** One sentence, with the evidence. */
  readonly what: string
}

/** A finding while the doctor looks for its cause among the others. Several nodes may have one name. */
export interface Symptom<Code extends string = FindingCode> extends Finding<Code> {
  readonly hostId?: HostId
}

/** The advice of `rows.lost` and `state.lost`. */
export const TEST_DISK = 'Test its disk, and whether the disk keeps what it reports as written.'
