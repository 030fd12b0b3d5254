/** This build decodes the messages and stored values of released builds, and encodes the same bytes. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { decodeRingMessage } from '../../src/cluster/changes/wire/message.js'
import { decodeLockMessage } from '../../src/locks/lock-message.js'
import {
  applyReleasedLabels,
  LOCK_MESSAGE_LABELS,
  RING_MESSAGE_LABELS,
} from '../../src/reports/released-labels.js'
import { formats } from '../decoders/formats.js'
import { fromHex, readJsonLines, toHex, toPlainJson, type MessageSample } from './fixtures.js'

const level4Samples = readJsonLines<MessageSample>('messages-c9db32be.jsonl')

/** Message kinds that have been renamed since c9db32be, by format. The wire has only positions. */
const RENAMED_KINDS: Record<string, Record<string, string>> = {
  'a message of gossip': {
    mistaken: 'wrong-instance',
    claim: 'member-update',
    fact: 'metadata',
    junk: 'decode-failure',
  },
  'a message of the chain': {
    ask: 'fetchRecords',
    bound: 'nack',
    refused: 'objection',
    pledge: 'bootstrapRequest',
    pledged: 'bootstrapVote',
    unpledged: 'bootstrapRejection',
    holds: 'ack',
    recall: 'fetchHistory',
    past: 'history',
  },
  'a message of the locks': {
    state: 'promise',
    outranked: 'nack',
    asks: 'requests',
    answers: 'replies',
    silent: 'leaseQuery',
    silence: 'leaseStatus',
    newer: 'newerConfiguration',
    copy: 'fetchRegisters',
    copied: 'registerPage',
    look: 'inspect',
    looked: 'inspected',
    text: 'readResult',
  },
  'a note of a copy': { key: 'checkpoint' },
  'a question of a repair': { promise: 'sketch', give: 'merge' },
}

/** Fields that have been renamed since c9db32be, by format. A nested field is `parent.field`. */
const RENAMED_FIELDS: Record<string, Record<string, string>> = {
  'a message of gossip': {
    patience: 'nackTimeout',
    wants: 'fetchRequests',
    rows: 'memberDigests',
    'rows.fold': 'bucketCount',
    'rows.told': 'includedBuckets',
    'rows.rows': 'digests',
    'rows.stand': 'stateVersion',
    'rows.version': 'metadataVersion',
    'wants.after': 'afterVersion',
    'rumors.after': 'previousVersion',
    '.cluster': 'clusterFingerprint',
    whoAreYou: 'requestsIntroduction',
    settled: 'acknowledgesTombstones',
    clock: 'wallClock',
    time: 'clusterTime',
  },
  'a message of the chain': {
    ballots: 'voteCount',
    'ballot.by': 'proposer',
    'body.by': 'promised',
    'by.by': 'proposer',
    'body.copied': 'streamedMoves',
    'inputs.copied': 'streamed',
    intents: 'requests',
  },
  'a question to an owner': { patience: 'maxWaitMs' },
  'a vote': { ballots: 'voteCount', by: 'proposer' },
  'votes that were seen': { ballots: 'voteCount' },
  'a message to another copy': { message: 'messageId', at: 'offset' },
  'a pledge': { refused: 'rejected' },
  'the fact of the ring': { intents: 'requestsHash', votes: 'canVote', ballots: 'voteCount' },
  proofs: { proofs: 'keyspaces', more: 'lastUnhintedMissAt' },
  'a message of the locks': {
    'head.since': 'configurationEpoch',
    writes: 'writeCount',
    life: 'generation',
    asks: 'requests',
    answers: 'replies',
    insists: 'force',
    top: 'highestPromised',
    at: 'acceptedBallot',
    closed: 'isHolderRevoked',
    'answers.wanted': 'hasWaiters',
    'body.wanted': 'wantedGrants',
    sent: 'sentAt',
    close: 'revoke',
    left: 'remainingMs',
    names: 'locks',
    place: 'position',
    votes: 'isVoting',
    floor: 'minPromised',
    more: 'hasMore',
    most: 'limit',
    sight: 'report',
    seen: 'knownToken',
    waits: 'longPoll',
  },
  'a register': {
    'status.since': 'configurationEpoch',
    writes: 'writeCount',
    votes: 'hasCompleteState',
    muted: 'hasStaleDisk',
    held: 'registers',
    refused: 'revokedSessions',
    at: 'acceptedBallot',
  },
  'what is asked of a source': { of: 'source' },
  'a note of a copy': { part: 'spanId' },
  'the number of hints': { more: 'lastUnhintedMissAt' },
  'a question of a repair': {
    by: 'leader',
    life: 'sessionId',
    promise: 'writeBarrier',
    floor: 'purgeWatermark',
    request: 'operation',
    'request.parts': 'buckets',
  },
}

/** Translates a value that c9db32be decoded into today's names. */
function translateNames(format: string, value: unknown, parent = ''): unknown {
  if (Array.isArray(value)) return value.map((item) => translateNames(format, item, parent))
  if (typeof value === 'string' && parent === 'kind') return RENAMED_KINDS[format]?.[value] ?? value
  if (typeof value !== 'object' || value === null) return value
  const renamed = RENAMED_FIELDS[format] ?? {}
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [
      renamed[`${parent}.${name}`] ?? renamed[name] ?? name,
      translateNames(format, field, name),
    ]),
  )
}

describe.each([
  {
    build: 'c9db32be',
    samples: level4Samples.map((sample) => ({
      ...sample,
      decoded: translateNames(sample.format, sample.decoded),
    })),
  },
  ...['b1117093', 'ec7a2f0c', 'ed50286d', 'c387a2ddc'].map((build) => ({
    build,
    samples: readJsonLines<MessageSample>(`messages-${build}.jsonl`),
  })),
])('the samples of $build', ({ samples }) => {
  const names = [...new Set(samples.map(({ format }) => format))]

  test.each(names)('keep their bytes and their meaning in the format "%s"', (name) => {
    const format = assertDefined(
      formats.find((each) => each.name === name),
      name,
    )
    for (const { hex, decoded, roundTrips } of samples.filter((each) => each.format === name)) {
      const bytes = fromHex(hex)
      expect({ decoded: toPlainJson(format.decode(bytes)) }).toMatchObject({ decoded })
      if (roundTrips)
        expect(toHex(assertDefined(format.reencode(bytes) ?? undefined, hex))).toBe(hex)
    }
  })
})

test.each([
  { format: 'a message of the chain', decode: decodeRingMessage, labels: RING_MESSAGE_LABELS },
  { format: 'a message of the locks', decode: decodeLockMessage, labels: LOCK_MESSAGE_LABELS },
])('$format is printed with the names that it had in c9db32be', ({ format, decode, labels }) => {
  for (const { hex, decoded } of level4Samples.filter((each) => each.format === format)) {
    const { body } = assertDefined(decode(fromHex(hex)), hex)
    expect(decoded).toMatchObject({ body: toPlainJson(applyReleasedLabels(body, labels)) })
  }
})
