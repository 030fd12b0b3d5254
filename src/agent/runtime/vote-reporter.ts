/** Publishes this node's part in the latest epochs, so that any agent can show who decided them. */
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import {
  RING_METADATA_KEY,
  VOTES_METADATA_KEY,
  type ReservedKey,
} from '../../base/metadata-keys.ts'
import type { Node } from '../../node/node.ts'
import { describeKnownRequests, type KnownRequests } from '../../reports/known-requests.ts'
import {
  addVote,
  encodeVotes,
  REPORTED_EPOCHS,
  shouldGossipVotes,
  type ReportedVote,
} from '../../reports/metadata/vote-metadata.ts'

type Publish = (key: ReservedKey, value: Uint8Array | null) => unknown

type VotingNode = Pick<Node, 'record' | 'lazyRingView' | 'getMemberMetadata'>
type Vote = Parameters<typeof addVote>[1]

export class VoteReporter {
  private readonly node: VotingNode
  private readonly publish: Publish
  /** Bounded by `addVote`. */
  private votes: readonly ReportedVote[] = []
  /** By epoch. It is not gossiped: a poll of the API would usually miss the moment before a vote. */
  private readonly knownRequests = new BoundedMap<number, KnownRequests>(REPORTED_EPOCHS)

  constructor(node: VotingNode, publish: Publish) {
    this.node = node
    this.publish = publish
  }

  report(vote: Vote): void {
    if (!shouldGossipVotes(this.node.record?.record)) return
    this.rememberRequests(vote)
    this.votes = addVote(this.votes, vote)
    this.publish(VOTES_METADATA_KEY, encodeVotes(this.votes))
  }

  /** Returns the requests that were pending here when this node voted on an epoch. */
  getKnownRequests(epoch: number): KnownRequests | undefined {
    return this.knownRequests.get(epoch)
  }

  private rememberRequests({ epoch, vote }: Vote): void {
    // By the time of an acceptance, other voters may already gossip the next epoch.
    if (vote === 'accepted' && this.knownRequests.get(epoch) !== undefined) return
    const record = this.node.record?.record
    const { pendingRequests } = this.node.lazyRingView()
    if (record?.epoch !== epoch - 1 || pendingRequests.length === 0) return
    const known = describeKnownRequests(record, pendingRequests, (hostId) =>
      this.node.getMemberMetadata(hostId, RING_METADATA_KEY),
    )
    this.knownRequests.set(epoch, known)
  }
}
