/** Publishes this node's part in the latest epochs, so that any agent can show who decided them. */
import { VOTES_METADATA_KEY, type ReservedKey } from '../../base/metadata-keys.js'
import type { Node } from '../../node/node.js'
import {
  addVote,
  encodeVotes,
  shouldGossipVotes,
  type ReportedVote,
} from '../../reports/vote-metadata.js'

type Publish = (key: ReservedKey, value: Uint8Array | null) => unknown

export class VoteReporter {
  private readonly node: Pick<Node, 'record'>
  private readonly publish: Publish
  /** Bounded by `addVote`. */
  private votes: readonly ReportedVote[] = []

  constructor(node: Pick<Node, 'record'>, publish: Publish) {
    this.node = node
    this.publish = publish
  }

  report(vote: Parameters<typeof addVote>[1]): void {
    if (!shouldGossipVotes(this.node.record?.record)) return
    this.votes = addVote(this.votes, vote)
    this.publish(VOTES_METADATA_KEY, encodeVotes(this.votes))
  }
}
