/** Every format of the project that has limits, with its writer, its reader and values. */
import fc from 'fast-check'
import { introductionBytes, readIntroduction } from '../../src/agent/data/rpc-hello.js'
import * as shares from '../../src/agent/locks/share-bytes.js'
import * as channels from '../../src/agent/programs/channel-bytes.js'
import { messageBytes, readMessage } from '../../src/cluster/changes/message.js'
import * as durable from '../../src/cluster/durable-ring.js'
import { intentsBytes, intentsOf } from '../../src/cluster/intent.js'
import { lockBytes, readLockMessage } from '../../src/cluster/locks/lock-message.js'
import { readShares, sharesBytes } from '../../src/cluster/locks/sharing.js'
import { registerWrite, restoreLocks } from '../../src/cluster/locks/voter.js'
import { copyFactBytes, readCopyFact } from '../../src/cluster/changes/copy-fact.js'
import { decodeRecord, encodeRecord } from '../../src/cluster/record/record-bytes.js'
import { findingsFactBytes, readFindings } from '../../src/cluster/reports/findings-fact.js'
import { missedFactBytes, readMissed } from '../../src/cluster/reports/missed-fact.js'
import { readRepairFact, repairFactBytes } from '../../src/cluster/reports/repair-fact.js'
import * as services from '../../src/cluster/reports/service-facts.js'
import * as facts from '../../src/cluster/ring-fact.js'
import { decode } from '../../src/gossip/wire/codec.js'
import { identityOf } from '../../src/gossip/identity.js'
import { noteBytes, readNote } from '../../src/rows/copying/copy-journal.js'
import * as copies from '../../src/rows/copying/copy-bytes.js'
import * as hints from '../../src/rows/repair/hint-bytes.js'
import * as questions from '../../src/rows/repair/question.js'
import * as requests from '../../src/rows/requests/request-bytes.js'
import { readVersion, versionBytes } from '../../src/rows/version.js'
import * as chain from '../cluster/arbitrary.js'
import { lockMessage, value as lockValue } from '../cluster/locks/arbitrary.js'
import * as gossip from '../gossip/arbitrary.js'
import { judgeGrowth, type Pair } from './grown.js'

export interface Format {
  readonly name: string
  /** Draws a value and a place in it, and makes that larger. */
  readonly property: fc.IProperty<[unknown, number]>
  /** Draws a value and encodes it. The result is empty if the encoder rejects the value. */
  readonly encoded: fc.Arbitrary<Uint8Array | null | undefined>
  readonly decode: (bytes: Uint8Array) => unknown
  /** Decodes and encodes again. Only meaningful if the decoder returns what the encoder takes. */
  readonly reencode: (bytes: Uint8Array) => Uint8Array | null | undefined
}

function format<T extends object>(name: string, values: fc.Arbitrary<T>, pair: Pair<T>): Format {
  const property = fc.property(values, fc.nat(), (value, which) => judgeGrowth(pair, value, which))
  const encoded = values.map((value) => pair.write(value))
  const reencode = (bytes: Uint8Array) => pair.write(pair.read(bytes) as T)
  return { name, property, encoded, decode: pair.read, reencode }
}

const count = fc.nat(1_000_000)
const few = fc.uint8Array({ minLength: 1, maxLength: 9 })
const word = fc.string({ minLength: 1, maxLength: 8 })
const { hostId } = chain
const stamp = fc.record({ millis: count, counter: fc.nat(65_535), hostId })
const moment = fc.record({ millis: count, counter: fc.nat(65_535) })

/** What a node restores from one stored value. */
function restored(key: string, bytes: Uint8Array): durable.RestoredRing | undefined {
  const found = durable.restoreRing(new Map([[key, bytes]]))
  return found.kind === 'restored' ? found.ring : undefined
}

const { ringKeys } = durable
const ballot = fc.record({ round: count, by: hostId })
const accepted = fc.record({ ballot, value: few })

const ring: readonly Format[] = [
  format('a record', chain.record, {
    write: (record) => encodeRecord(record)?.bytes,
    read: (bytes) => decodeRecord(bytes)?.record,
  }),
  format('a message of the chain', chain.message, { write: messageBytes, read: readMessage, cuts: true }), // prettier-ignore
  format('intents', fc.array(chain.intent, { minLength: 1, maxLength: 3 }), { write: intentsBytes, read: intentsOf, cuts: true }), // prettier-ignore
  format('a vote', fc.record({ epoch: count, ballots: count, promised: ballot, accepted }), {
    write: durable.voteBytes,
    read: (bytes) => restored(ringKeys.vote, bytes)?.vote,
  }),
  format(
    'votes that were seen',
    fc
      .array(fc.record({ hostId, epoch: count, ballots: count }), { minLength: 1 })
      .map((seen) => ({ seen })),
    {
      // prettier-ignore
      write: ({ seen }) => durable.sightingsBytes(seen),
      read: (bytes) => {
        const seen = restored(ringKeys.seen, bytes)?.seen
        return seen && { seen }
      },
    },
  ),
  format(
    'a pledge',
    fc.record({
      value: fc.constant(null),
      refused: fc.array(chain.digest, { minLength: 1 }),
      attempt: count,
    }),
    {
      // prettier-ignore
      write: durable.pledgeBytes,
      read: (bytes) => restored(ringKeys.pledge, bytes)?.pledge,
    },
  ),
]

const locks: readonly Format[] = [
  format('a message of the locks', lockMessage, { write: lockBytes, read: readLockMessage, cuts: true }), // prettier-ignore
  format(
    'a register',
    lockValue.map((value) => ({ at: 7, value })),
    {
      write: (register) => registerWrite('nightly', register)[1],
      read: (bytes) => {
        const found = restoreLocks(new Map([['lock/held/nightly', bytes]]))
        return typeof found === 'string' ? undefined : found
      },
      cuts: true,
    },
  ),
  format('the groups of a program', fc.record({ group: word, parts: fc.constant(64), since: count }).map((one) => [one]), { write: sharesBytes, read: readShares }), // prettier-ignore
  format('a question to an owner', fc.record({ group: word, key: word, patience: count, bytes: few }), { write: shares.shareAskBytes, read: shares.readShareAsk }), // prettier-ignore
  format('what a program says of itself', fc.record({ url: word, channels: fc.tuple(word) }), { write: channels.programBytes, read: channels.readProgram }), // prettier-ignore
  format('a message to another copy', fc.record({ channel: word, from: hostId, message: count, at: count, size: count, bytes: few }), { write: channels.channelPartBytes, read: channels.readChannelPart }), // prettier-ignore
]

const progress = fc.record({
  ...{ move: word, ranges: count, rangesDone: count, bytes: count, fraction: fc.constant(0.5) },
  ...{ bytesLeft: count, secondsLeft: count, waitsFor: fc.tuple(word), causes: fc.constant([]) },
})
const proof = fc.record({ keyspace: word, upTo: count, since: count, marks: count, waitsFor: fc.tuple(hostId) }) // prettier-ignore
const service = fc.record({
  ...{ id: word, name: word, host: word, port: fc.nat({ max: 65_535 }) },
  ...{
    tags: fc.array(word, { maxLength: 3 }),
    texts: fc.array(fc.tuple(word, word), { maxLength: 3 }),
  },
})
const unwell = fc.record({
  id: word,
  state: fc.constantFrom('starting', 'failing', 'draining'),
  words: word,
})
const missed = fc.record({ hostId, keyspace: word, epoch: count, from: count, away: count, since: count }) // prettier-ignore
const finding = fc.record({ code: fc.constant('ring.none' as const), grave: fc.boolean(), what: word, next: word }) // prettier-ignore

/** An unreadable fact is read as an empty list. */
function some<T>(list: readonly T[]): readonly T[] | undefined {
  return list.length === 0 ? undefined : list
}

const told: readonly Format[] = [
  format('the fact of the ring', fc.record({ clusterId: chain.digest, epoch: count, digest: chain.digest, intents: count, votes: fc.boolean(), ballots: count }), { write: facts.ringFactBytes, read: facts.readRingFact }), // prettier-ignore
  format('finished copies', fc.array(word, { minLength: 1 }), { write: facts.copiedBytes, read: (bytes) => some(facts.readCopied(bytes)), cuts: true }), // prettier-ignore
  format('copies under way', fc.array(progress, { minLength: 1, maxLength: 3 }), { write: copyFactBytes, read: (bytes) => some(readCopyFact(bytes)), cuts: true }), // prettier-ignore
  format('proofs', fc.record({ proofs: fc.tuple(proof), hints: fc.tuple(fc.record({ hostId, count, more: fc.constant(0) })) }), { write: repairFactBytes, read: (bytes) => some(readRepairFact(bytes).proofs), cuts: true }), // prettier-ignore
  format('findings', fc.tuple(finding), { write: findingsFactBytes, read: (bytes) => some(readFindings(bytes)), cuts: true }), // prettier-ignore
  format('services', fc.tuple(service), { write: services.servicesBytes, read: (bytes) => some(services.readServices(bytes)), cuts: true }), // prettier-ignore
  format('services that are not up', fc.tuple(unwell), { write: services.unwellBytes, read: (bytes) => some(services.readUnwell(bytes)), cuts: true }), // prettier-ignore
  format('missed writes', fc.tuple(missed), { write: missedFactBytes, read: (bytes) => some(readMissed(bytes)), cuts: true }), // prettier-ignore
]

const members: readonly Format[] = [
  format('a message of gossip', gossip.message, {
    // An identity is named by a hash of its own fields, and keeps the bytes that it was read from.
    write: (sent) =>
      gossip.bytesOf({
        ...sent,
        rumors: sent.rumors.map((each) =>
          each.kind === 'introduction' ? { ...each, identity: identityOf(each.identity) } : each,
        ),
      }),
    read: (bytes) => {
      const read = decode(bytes, 1_048_576)
      return 'reason' in read ? undefined : read
    },
    cuts: true,
    // Gossip writes its numbers as they are: what counts up from 0 never reaches the limit of 48 bits.
    bits: 47,
    // Folds of the member table, at most ACCUSERS_MAX accusers, addresses of sockets, and versions in their order.
    typed: ['fold', 'told', 'buckets', 'accusers', 'address', 'after', 'version'],
  }),
  format('an introduction', fc.record({ cluster: word, clusterId: word, address: word }), { write: introductionBytes, read: readIntroduction }), // prettier-ignore
]

const request = { epoch: count, by: hostId, to: hostId }
const entry = fc.record({ key: few, value: few })
const bid = fc.record({ lock: word, token: count, stamp })
const ask = fc.oneof(
  fc.record({ kind: fc.constant('write' as const), entry }),
  fc.record({ kind: fc.constant('read' as const), key: few }),
  fc.record({ kind: fc.constant('bid' as const), key: few, bid }),
)
const guard = fc.record({ lock: word, token: count, own: fc.boolean(), free: fc.boolean() })
const answer = fc.oneof(
  fc.record({ kind: fc.constant('row' as const), value: few }),
  fc.record({ kind: fc.constant('refused' as const), why: word }),
  fc.record({ kind: fc.constant('guarded' as const), guard }),
  fc.record({ kind: fc.constant('late' as const), upTo: count }),
)
const token = fc.record({ hi: fc.integer({ min: -9, max: 9 }), lo: fc.nat() })
const wish = fc.oneof(
  fc.record({ kind: fc.constant('promise' as const), parts: fc.constant(7) }),
  fc.record({ kind: fc.constant('fetch' as const), keys: fc.tuple(few) }),
  fc.record({ kind: fc.constant('give' as const), entries: fc.tuple(entry) }),
)
const round = { life: count, keyspace: word, range: fc.record({ left: token, right: token }), promise: count, upTo: count, floor: count } // prettier-ignore

const rows: readonly Format[] = [
  format('a request to a replica', fc.record({ ...request, ask }), { write: requests.requestBytes, read: requests.readRequest }), // prettier-ignore
  format('its reply', fc.record({ moment, answer }), { write: requests.replyBytes, read: requests.readReply, cuts: true }), // prettier-ignore
  format('many rows', fc.record({ ...request, entries: fc.tuple(entry) }), { write: requests.batchBytes, read: requests.readBatch }), // prettier-ignore
  format('a version of a row', fc.record({ stamp, value: few, guard, bid }), { write: versionBytes, read: readVersion, cuts: true }), // prettier-ignore
  format('what is asked of a source', fc.record({ of: hostId, move: word, epoch: count, from: few, to: few }), { write: copies.requestBytes, read: copies.readRequest }), // prettier-ignore
  format('the sum of a span', fc.record({ entries: count, bytes: count, hash: word }), { write: copies.digestBytes, read: copies.readDigest }), // prettier-ignore
  format('a note of a copy', fc.record({ kind: fc.constant('key' as const), move: word, part: word, source: hostId, key: few }), { write: noteBytes, read: readNote }), // prettier-ignore
  format('the number of hints', fc.record({ hostId: fc.constant('10000000-0000-0000-0000-000000000001'), count, bytes: count, more: count }), { write: (heap) => hints.heapEntry(heap).value, read: (value) => hints.readHeap({ ...hints.heapEntry({ hostId: '10000000-0000-0000-0000-000000000001', count: 1, bytes: 1, more: 1 }), value }), cuts: true }), // prettier-ignore
  format('a question of a repair', fc.record({ ...request, ...round, request: wish }), { write: questions.questionBytes, read: questions.readQuestion }), // prettier-ignore
]

export const formats: readonly Format[] = [...ring, ...locks, ...told, ...members, ...rows]
