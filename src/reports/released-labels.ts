/**
 * The labels under which ring and lock messages are printed. They are part of the released output
 * of `murmur replay`, so they stay the same when a kind or a field is renamed in the source.
 */

/** Maps names in the source to printed labels. A name that is not listed is printed as it is. */
interface ReleasedLabels {
  readonly kinds: Readonly<Record<string, string>>
  /** A key of the form `kind.field` applies only to objects of that kind. */
  readonly fields: Readonly<Record<string, string>>
}

export const RING_MESSAGE_LABELS: ReleasedLabels = {
  kinds: {
    fetchRecords: 'ask',
    nack: 'bound',
    objection: 'refused',
    bootstrapRequest: 'pledge',
    bootstrapVote: 'pledged',
    bootstrapRejection: 'unpledged',
    ack: 'holds',
    fetchHistory: 'recall',
    history: 'past',
  },
  fields: {
    proposer: 'by',
    'nack.promised': 'by',
    voteCount: 'ballots',
    streamedMoves: 'copied',
    requests: 'intents',
    change: 'wish',
    streamed: 'copied',
  },
}

export const LOCK_MESSAGE_LABELS: ReleasedLabels = {
  kinds: {
    requests: 'asks',
    replies: 'answers',
    promise: 'state',
    nack: 'outranked',
    leaseQuery: 'silent',
    leaseStatus: 'silence',
    newerConfiguration: 'newer',
    fetchRegisters: 'copy',
    registerPage: 'copied',
    inspect: 'look',
    inspected: 'looked',
    readResult: 'text',
  },
  fields: {
    requests: 'asks',
    replies: 'answers',
    'requests.generation': 'life',
    'replies.generation': 'life',
    'read.generation': 'life',
    'readResult.generation': 'life',
    force: 'insists',
    highestPromised: 'top',
    acceptedBallot: 'at',
    isHolderRevoked: 'closed',
    hasWaiters: 'wanted',
    wantedGrants: 'wanted',
    sentAt: 'sent',
    revoke: 'close',
    remainingMs: 'left',
    'free.locks': 'names',
    position: 'place',
    isVoting: 'votes',
    minPromised: 'floor',
    hasMore: 'more',
    limit: 'most',
    report: 'sight',
    knownToken: 'seen',
    longPoll: 'waits',
  },
}

/** Returns a copy of a message body with the released labels in place of its kinds and fields. */
export function applyReleasedLabels(
  body: { readonly kind: string },
  labels: ReleasedLabels,
): { readonly kind: string } {
  return { ...relabelFields(body, labels, body.kind), kind: labels.kinds[body.kind] ?? body.kind }
}

export function hasKind(value: object): value is { readonly kind: string } {
  return 'kind' in value && typeof value.kind === 'string'
}

function relabelFields(object: object, labels: ReleasedLabels, kind: string): object {
  return Object.fromEntries(
    Object.entries(object).map(([name, value]: [string, unknown]) => [
      labels.fields[`${kind}.${name}`] ?? labels.fields[name] ?? name,
      relabelValue(value, labels),
    ]),
  )
}

function relabelValue(value: unknown, labels: ReleasedLabels): unknown {
  if (Array.isArray(value)) return value.map((item) => relabelValue(item, labels))
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array || value instanceof Map) return value
  return hasKind(value) ? applyReleasedLabels(value, labels) : relabelFields(value, labels, '')
}
