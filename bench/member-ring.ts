/**
 * Measures the ring of `createMembership` among 300 members, beside the plain ring and
 * `consistent-hash`. Figures are CPU time. `member-start.ts` measures what it costs if it is unused.
 *
 *   npm run bench -- member-ring
 */
import { spawnSync } from 'node:child_process'
import { assertDefined, at } from '../src/base/assert.ts'
import { Random } from '../src/base/random.ts'
import { createIdentity, hostIdFromWords } from '../src/gossip/identity.ts'
import { createGossipSettings } from '../src/gossip/settings.ts'
import { NO_METADATA } from '../src/gossip/wire/metadata-set.ts'
import { MemberMachine } from '../src/membership/member-machine.ts'
import { LiveRings } from '../src/membership/ring/live-ring.ts'
import { hashRing, TOKENS_PER_MEMBER } from '../src/ring/hash-ring.ts'
import { Placement } from '../src/ring/placement.ts'
import { networkTopologyStrategy } from '../src/ring/replication.ts'
import { measureCpu, measureRates, texts } from './lookups.ts'
import { printRecord } from './publish/records.ts'
import { consistentHash } from './ring-peers.mjs'
import { median } from './statistics.ts'

const MEMBERS = 300
/** The rates are close, so their ratio needs more rounds than a comparison with another library. */
const LOOKUP_ROUNDS = 61
const JOINS = 31
const STARTS = 5

const identities = Array.from({ length: MEMBERS + JOINS }, (_, i) => {
  const address = `10.0.${i >> 8}.${i & 255}:7946`
  return {
    hostId: hostIdFromWords(i + 1, i, i, i),
    name: address,
    address,
    dc: 'dc1',
    rack: 'rack1',
  }
})
const addresses = identities.map(({ address }) => address)

/** A member whose gossip knows all others. They enter its list when `learn` is called. */
function createMember() {
  const settings = createGossipSettings('lan', {})
  const options = { ...at(identities, 0), cluster: 'bench', settings, wall: Date.now() }
  const { gossip, list } = new MemberMachine({ ...options, random: Random.from(1) }, 0)
  const { identity: own } = assertDefined(gossip.member(options.hostId), 'the local member')
  const presets = identities.map((each) => ({
    identity: createIdentity({ ...own, ...each }),
    facts: NO_METADATA,
    version: 0,
  }))
  gossip.preloadMembers(presets, 0)
  const ring = new LiveRings(list, console.error).create({})
  const learn = (i: number): void => list.refresh(at(identities, i).hostId, 0)
  return { ring, learn }
}

function createFullMember() {
  const member = createMember()
  for (let i = 1; i < MEMBERS; i++) member.learn(i)
  if (member.ring.owners('first', Infinity).length !== MEMBERS)
    throw new Error('members are missing')
  return member
}

function measureLookups() {
  const { ring } = createFullMember()
  const plain = hashRing(addresses.slice(0, MEMBERS))
  const placement = new Placement(plain, networkTopologyStrategy({ dc1: 3 }))
  const rates = measureRates(
    [
      (key) => ring.owner(key),
      (key) => plain.ownerOfKey(key),
      (key) => ring.owners(key, 3),
      (key) => placement.replicasOfKey(key),
    ],
    texts,
    LOOKUP_ROUNDS,
  )
  return {
    owner: { own: at(rates, 0), other: at(rates, 1) },
    owners: { own: at(rates, 2), other: at(rates, 3) },
  }
}

function measureJoin() {
  const { ring, learn } = createFullMember()
  const nodes = addresses.slice(0, MEMBERS).map((name) => ({ name, rack: '', tokens: [] }))
  // With its default range, the library fails to find unused points for this many members.
  const peer = consistentHash(TOKENS_PER_MEMBER, { range: 1_000_003 })(nodes)
  peer.owner('first')
  const rounds = Array.from({ length: JOINS }, (_, i) => ({
    own: measureCpu(1, () => {
      learn(MEMBERS + i)
      ring.owner('next')
    }),
    other: measureCpu(1, () => {
      peer.add(at(addresses, MEMBERS + i))
      peer.owner('next')
    }),
  }))
  return {
    own: median(rounds.map(({ own }) => own)),
    other: median(rounds.map(({ other }) => other)),
  }
}

/** The ring's CPU time while the list grows by `batch` members between two lookups. */
function learnInBatches(batch: number): number {
  const { ring, learn } = createMember()
  let used = 0
  for (let i = 1; i < MEMBERS; i++) {
    learn(i)
    if (i % batch === 0 || i === MEMBERS - 1) used += measureCpu(1, () => ring.owner('next'))
  }
  return used
}

/** Each start is a new process, whose code is not compiled yet. */
function measureLearning(batch: number): number {
  const args = [import.meta.filename, '--learn', String(batch)]
  const start = (): number =>
    Number(spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout || NaN)
  return median(Array.from({ length: STARTS }, start))
}

const [, , option, batch] = process.argv
if (option === '--learn') console.log(learnInBatches(Number(batch)))
else
  printRecord('member-ring', {
    ...measureLookups(),
    joinMs: measureJoin(),
    learnAtOnceMs: measureLearning(MEMBERS),
    learnSinglyMs: measureLearning(1),
  })
