/** Tests how many members fit into a ring record, and that the largest changes of 10,000 work. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { expect, test } from '@jest/globals'
import { RecordStream } from '../../src/agent/api/record-stream.ts'
import { Journal } from '../../src/agent/events/journal.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { streamText } from '../../src/client/response-stream.ts'
import {
  compressPaxosMessage,
  expandPaxosMessage,
} from '../../src/cluster/changes/paxos/delta-messages.ts'
import {
  decodeRingMessageBody,
  encodeRingMessageBody,
  isProposalWithinLimit,
} from '../../src/cluster/changes/wire/message.ts'
import {
  encodeAcceptorState,
  restoreRing,
  ringKeys,
} from '../../src/cluster/changes/wire/durable-ring.ts'
import { createEmptyRecord } from '../../src/cluster/plan/first-record.ts'
import { withDownMembers } from '../../src/cluster/plan/plan.ts'
import {
  checkAcksFit,
  checkListLimits,
  checkTokensFit,
} from '../../src/cluster/plan/record-size.ts'
import { createMove } from '../../src/cluster/plan/membership.ts'
import { digestHex, setSha256Implementation } from '../../src/cluster/record/digest.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { MAX_RECORD_MEMBERS, type RingRecord } from '../../src/cluster/record/record.ts'
import { hostIdFromWords } from '../../src/gossip/identity.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { compareTokens, type Token } from '../../src/ring/token.ts'
import { createTestScope } from '../agent/test-scope.ts'
import { applyChanges, createAllAcks, createJoiningNode, planOutcome } from './fixture.ts'

setSha256Implementation((bytes) => createHash('sha256').update(bytes).digest())

const LEVEL = MAX_FEATURE_LEVEL
const random = Random.from(1)

function drawTokens(count: number): Token[] {
  const tokens = Array.from({ length: count }, () => ({ hi: random.bits() | 0, lo: random.bits() }))
  return tokens.sort(compareTokens)
}

/** The lengths of the names and addresses are those that `docs/limits.md` states. */
function createRing(count: number, getTokens: () => Token[]): RingRecord {
  const members = Array.from({ length: count }, (_, i) => ({
    hostId: hostIdFromWords(i + 1, 1, 1, 1),
    name: `node-${String(i).padStart(5, '0')}`,
    address: `10.0.${100 + Math.floor(i / 150)}.${100 + (i % 150)}:7946`,
    dc: 'dc1',
    rack: `rack${i % 3}`,
    weight: 1000,
    state: 'normal' as const,
    tokens: getTokens(),
    features: LEVEL,
  }))
  const keyspaces = [{ name: 'shop', replication: networkTopologyStrategy({ dc1: 2 }), born: 1 }]
  return { ...createEmptyRecord(0), features: LEVEL, members, keyspaces }
}

function withRebalanceOfAll(record: RingRecord, getTokens: () => Token[]): RingRecord {
  const tokens = record.members.map(({ hostId }) => ({ hostId, tokens: getTokens() }))
  return { ...record, moves: [{ ...createMove(record, '0'.repeat(16), 'rebalance', []), tokens }] }
}

function findLargestRing(fits: (count: number) => boolean): number {
  let low = 1
  let high = MAX_RECORD_MEMBERS + 1
  while (low + 1 < high) {
    const middle = (low + high) >> 1
    if (fits(middle)) low = middle
    else high = middle
  }
  return low
}

/** Returns the largest rings in which a join, an `alter` of all and a rebalance of all can start. */
function computeLimits(tokenCount: number): number[] {
  const tokens = drawTokens(tokenCount)
  const create = (count: number): RingRecord => createRing(count, () => tokens)
  const checks = [
    (count: number) => checkListLimits(create(count)) ?? checkTokensFit(create(count), 0),
    (count: number) => checkAcksFit(create(count), count, count),
    (count: number) =>
      checkAcksFit(
        withRebalanceOfAll(create(count), () => tokens),
        count,
        count,
      ),
  ]
  const mayFit = (count: number): boolean => count * tokenCount < 700_000
  return checks.map((check) => findLargestRing((count) => mayFit(count) && !check(count)))
}

test('docs/limits.md lists the largest rings that the planner accepts, rounded down', () => {
  const format = (count: number): string =>
    (count - (count % (count < 1000 ? 10 : 100))).toLocaleString('en-US')
  const rows = [16, 256].map(
    (tokens) => `| ${tokens} | ${computeLimits(tokens).map(format).join(' | ')} |`,
  )
  expect(readFileSync('docs/limits.md', 'utf8').match(/^\| \d.*$/gm)).toEqual(rows)
})

function encode(record: RingRecord): EncodedRecord {
  return assertDefined(encodeRecord(record), 'a record that fits')
}

const ring = encode(createRing(10_000, () => drawTokens(16)))

/** Checks a proposal with every acknowledgement, and every member down, on the wire and on disk. */
function expectToFit(parent: EncodedRecord, next: EncodedRecord): void {
  const inputs = { ...withDownMembers(createAllAcks(next), next.record, () => true), requests: [] }
  expect(isProposalWithinLimit(next.bytes, inputs)).toBe(true)

  const ballot = { round: 1, proposer: hostIdFromWords(1, 1, 1, 1) }
  const accept = compressPaxosMessage({ kind: 'accept', ballot, value: next.bytes, inputs }, parent)
  const sent = decodeRingMessageBody(assertDefined(encodeRingMessageBody(accept), 'a body'))
  const received = sent && expandPaxosMessage(sent, parent)
  expect(received?.kind === 'accept' && digestHex(received.value)).toBe(next.digest)

  const accepted = { ballot, value: next.bytes }
  const vote = encodeAcceptorState({ epoch: 2, voteCount: 1, promised: ballot, accepted })
  const restored = restoreRing(
    new Map([
      [ringKeys.record, next.bytes],
      [ringKeys.vote, vote],
    ]),
  )
  expect(restored.kind === 'restored' && restored.ring.record?.digest).toBe(next.digest)
}

const alter = {
  kind: 'alter',
  name: 'shop',
  replication: networkTopologyStrategy({ dc1: 3 }),
} as const

test.each([
  ['a join', { kind: 'join', who: createJoiningNode('n1', 16, LEVEL) } as const],
  ['an alter that involves all members', alter],
])('%s starts in a ring of 10,000, and its proposals fit', (_, change) => {
  const started = applyChanges(ring, [change])
  expect(started.record.moves).toMatchObject([{ kind: change.kind, stage: 'prepare' }])
  expectToFit(ring, started)
})

test('a rebalance that moves every token of 10,000 members fits', () => {
  const started = withRebalanceOfAll(ring.record, () => drawTokens(16))
  expect(checkAcksFit(started, 10_000, 10_000)).toBeUndefined()
  expectToFit(ring, encode(started))
})

test('a join into a full ring is rejected with the reason', () => {
  const full = encode(createRing(2360, () => drawTokens(256)))
  const outcome = planOutcome(full, { kind: 'join', who: createJoiningNode('n1', 1024, LEVEL) })
  expect(outcome).toMatchObject({ kind: 'refused', reason: { code: 'record.full-for-tokens' } })
})

test('a watcher receives consecutive records of 10,000 members', async () => {
  const history = [ring]
  const journal = new Journal({ name: 'n1', hostId: hostIdFromWords(1, 1, 1, 1) }, () => 0)
  history.push(encode({ ...ring.record, epoch: 2, parent: ring.digest, clusterId: ring.digest }))
  const stream = new RecordStream(createTestScope(), journal, () => ({
    history,
    isFetchingHistory: false,
  }))
  const server = createServer((_, response) => void stream.serve(response, 1))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  try {
    const address = server.address()
    const response = await fetch(
      `http://127.0.0.1:${typeof address === 'object' ? address?.port : 0}/`,
    )
    stream.close()
    let text = ''
    for await (const chunk of streamText(response, 60_000)) text += chunk
    const records = [...text.matchAll(/^data: (.*)$/gm)].map(([, json = '']): unknown =>
      JSON.parse(json),
    )
    expect(records).toHaveLength(2)
    for (const record of records) expect(record).toHaveProperty('members.length', 10_000)
  } finally {
    server.close().closeAllConnections()
  }
})
