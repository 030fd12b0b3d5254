/**
 * All nodes run the same code on the same inputs, so an input that fails an assertion ends the whole
 * cluster. These tests give simulated nodes the extremes of what they accept, as settings and as
 * numbers in the messages of peers. The cluster may stall under them, but no node may throw.
 */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { MAX_VARINT } from '../../../src/base/wire/bytes.ts'
import {
  REQUESTS_METADATA_KEY,
  STORE_STATUS_METADATA_KEY,
} from '../../../src/base/metadata-keys.ts'
import { Random } from '../../../src/base/random.ts'
import { withDefaults, type SettingDeclarations } from '../../../src/base/settings/settings.ts'
import {
  createChangeRequest,
  createJoiningNode,
  encodeChangeRequests,
  type RingChange,
} from '../../../src/cluster/change-request.ts'
import { decodeRingMessage, encodeRingMessage } from '../../../src/cluster/changes/wire/message.ts'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { decodeRecord, encodeRecord } from '../../../src/cluster/record/record-codec.ts'
import { ringSettings } from '../../../src/cluster/ring-settings.ts'
import { fromReleasedPhi, PHI_CRASH_PROOF } from '../../../src/gossip/accusation.ts'
import { createIdentity } from '../../../src/gossip/identity.ts'
import { MEMBER_STATES } from '../../../src/gossip/precedence.ts'
import { protocolSettings } from '../../../src/gossip/protocol-settings.ts'
import {
  createMemberUpdate,
  WIRE_NUMBER_LIMIT,
  type Rumor,
} from '../../../src/gossip/wire/member-update.ts'
import { decodeLockMessage, encodeLockMessage } from '../../../src/locks/lock-message.ts'
import { Node } from '../../../src/node/node.ts'
import {
  encodeStoreStatus,
  findMemberStore,
  redactStoreAddresses,
} from '../../../src/reports/metadata/store-metadata.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { encodeCraftedMessage } from '../../gossip/simulated/crafted-messages.ts'
import { sample } from '../../harness/soak.ts'
import { diagnoseAt } from './doctor-helpers.ts'
import { LockClients } from './lock-clients.ts'
import {
  bootstrapCluster,
  getRingEpoch,
  getRingRecord,
  healPartition,
  partitionHosts,
  startJoiningHost,
  submitChange,
} from './ring-helpers.ts'

/** The largest values that the fields of messages accept, and the smallest. */
const EXTREMES = [
  ...[2 ** 32, 2 ** 47, WIRE_NUMBER_LIMIT, 2 ** 53 - 2 ** 48, MAX_VARINT].map((limit) => limit - 1),
  0,
  1,
]
const EXTREME_COUNTS = EXTREMES.filter((number) => number < WIRE_NUMBER_LIMIT)
const CREATE_KEYSPACE: RingChange = {
  kind: 'create',
  name: 'shop',
  replication: networkTopologyStrategy({ dc1: 3 }),
}

/** Copies a value, and passes each number in it through `replace`, also in an encoded record. */
function mapNumbers(value: unknown, replace: (number: number) => number): unknown {
  if (typeof value === 'number') return replace(value)
  if (value instanceof Uint8Array) {
    const record = decodeRecord(value)?.record
    return (record && encodeRecord(mapNumbers(record, replace) as typeof record)?.bytes) ?? value
  }
  if (Array.isArray(value)) return value.map((each) => mapNumbers(each, replace))
  if (value instanceof Map) return new Map(mapNumbers([...value], replace) as [])
  // Every value of a token is an ordinary one.
  if (typeof value !== 'object' || value === null || 'hi' in value) return value
  return Object.fromEntries(mapNumbers(Object.entries(value), replace) as [])
}

/** Replaces one of the numbers in a value by an extreme one. */
function withExtremeNumber<T>(value: T, random: Random, extremes = EXTREMES): T {
  let count = 0
  mapNumbers(value, () => ++count)
  let position = random.int(Math.max(1, count))
  return mapNumbers(value, (number) => (position-- === 0 ? random.pick(extremes) : number)) as T
}

function alterMessage(bytes: Uint8Array, random: Random): Uint8Array | undefined {
  const ringMessage = decodeRingMessage(bytes)
  if (ringMessage) return encodeRingMessage(withExtremeNumber(ringMessage, random))
  const lockMessage = decodeLockMessage(bytes)
  return lockMessage && encodeLockMessage(withExtremeNumber(lockMessage, random))
}

/** Runs a bootstrap, contended locks, ring changes, a restart and a partition. */
function exercise(world: World): void {
  const hosts = world.boot(3)
  const [first, second, third] = hosts as [VirtualHost, VirtualHost, VirtualHost]
  const locks = new LockClients(world)
  const contend = (): void => {
    const claims = hosts.map((host) => [host, locks.acquire(host, 'job')] as const)
    for (const [host, claim] of claims) {
      world.run(1000)
      locks.release(host, claim)
    }
  }
  world.run(5000)
  submitChange(world, first, CREATE_KEYSPACE)
  contend()
  startJoiningHost(world, 'joiner')
  locks.acquire(third, 'job')
  world.run(5000)
  world.crash(third)
  locks.acquire(first, 'job')
  world.run(5000)
  world.start(third, world.seedsOf(third))
  partitionHosts(world, [second])
  submitChange(world, first, { kind: 'configure', name: 'batchWindow', value: '1' })
  world.run(5000)
  healPartition(world)
  contend()
  for (const host of hosts) if (host.node !== undefined) diagnoseAt(world, host)
}

/** Runs one case for each seed, and expects that none throws. */
function expectNoFailure(seedCount: number, run: (seed: number, random: Random) => void): void {
  const seedByFailure = new Map<string, number>()
  for (let seed = 1; seed <= seedCount; seed++)
    try {
      run(seed, Random.from(seed))
    } catch (error) {
      seedByFailure.set(
        String((error as Error).stack)
          .split('\n', 8)
          .join('\n'),
        seed,
      )
    }
  expect([...seedByFailure]).toEqual([])
}

/** Gives some of the numeric settings their lowest or highest value. */
function drawSettings(declarations: SettingDeclarations, random: Random): object {
  const entries = Object.entries(declarations).flatMap(([name, setting]) =>
    setting.kind === 'number' && random.int(4) === 0
      ? [[name, random.pick([setting.min, setting.max])] as const]
      : [],
  )
  return Object.fromEntries(entries)
}

test('no combination of the lowest and highest settings makes a node throw', () => {
  let rings = 0
  expectNoFailure(sample(600, 15), (seed, random) => {
    const extra = {
      ringSettings: withDefaults(ringSettings, drawSettings(ringSettings, random)),
      lockTtl: random.pick([2000, 60_000]),
    }
    const world = new World({
      seed,
      expect: 3,
      tokens: random.pick([1, 16]),
      settings: drawSettings(protocolSettings, random),
      make: (node, now) => new Node({ ...node, ...extra }, now),
    })
    exercise(world)
    if (world.hosts.some((host) => getRingEpoch(host) > 1)) rings++
  })
  expect(rings).toBeGreaterThan(0)
})

test('no extreme number in a ring or lock message makes a node throw', () => {
  let altered = 0
  expectNoFailure(sample(1000, 30), (seed, random) => {
    const world = new World({ seed, expect: 3, tokens: 2 })
    const oneIn = random.pick([2, 10, 40])
    const startAt = random.pick([0, 5000])
    world.network.onSent = ({ at, from, to, bytes, via }) => {
      const copy = at >= startAt && random.int(oneIn) === 0 && alterMessage(bytes, random)
      if (!copy) return
      altered++
      world.after(0, () => world.inject(to, from.address, copy, via))
    }
    exercise(world)
  })
  expect(altered).toBeGreaterThan(500)
})

test('no extreme number in a gossiped request makes a node throw', () => {
  let decided = 0
  expectNoFailure(sample(600, 20), (seed, random) => {
    const { world, hosts } = bootstrapCluster(3, { seed, tokens: 2 })
    const [author, other] = hosts as [VirtualHost, VirtualHost]
    const { hostId } = author
    const identity = startJoiningHost(world, 'joiner').node?.table.identity(0)
    const setting = { kind: 'configure', name: 'batchWindow', value: '1' } as const
    const changes: RingChange[] = [
      CREATE_KEYSPACE,
      setting,
      { kind: 'rebalance', bar: 1050 },
      { kind: 'reweight', hostId, weight: 2000 },
      { kind: 'upgrade', features: MAX_FEATURE_LEVEL },
      { kind: 'understand', hostId, features: MAX_FEATURE_LEVEL },
      ...(identity
        ? [{ kind: 'join', who: createJoiningNode(identity, MAX_FEATURE_LEVEL) } as const]
        : []),
    ]
    const requests = changes.flatMap((original) => {
      const { stamp, change } = withExtremeNumber(
        { stamp: 1, change: original },
        random,
        EXTREME_COUNTS,
      )
      const isEncodable = change.kind !== 'join' || change.who.tokens <= 1024
      return isEncodable ? [createChangeRequest(hostId, 1, stamp, change)] : []
    })
    const value = encodeChangeRequests(requests)
    world.sendCommand(author, { kind: 'publish', key: REQUESTS_METADATA_KEY, value })
    world.run(300)
    submitChange(world, other, { ...setting, value: '2' })
    world.run(6000)
    decided += getRingRecord(other).settled.length
    diagnoseAt(world, other)
  })
  expect(decided).toBeGreaterThan(50)
})

test('no false rumor makes a node throw', () => {
  let refutations = 0
  expectNoFailure(sample(1000, 20), (seed, random) => {
    const { world, hosts } = bootstrapCluster(4, { seed, tokens: 2 })
    const identities = hosts.map(({ node }) => assertDefined(node, 'a node').table.identity(0))
    const drawCount = (): number =>
      random.int(8) > 0 ? random.int(4) : random.pick(EXTREME_COUNTS)
    const drawRumor = (): Rumor => {
      const known = random.pick(identities)
      // The last states end a member, and so most of a run.
      const state = random.pick(MEMBER_STATES.slice(0, random.int(10) > 0 ? 3 : undefined))
      const phi = random.pick([0, PHI_CRASH_PROOF])
      const accusers = random
        .sample(identities, random.int(4))
        .map(({ tag }) => fromReleasedPhi(tag, phi))
      if (random.int(2) === 0) return createMemberUpdate(known.tag, state, drawCount(), accusers)
      const generation = known.generation + random.pick([0, 0, 0, 0, -1, 1])
      const identity = createIdentity({ ...known, generation })
      return { kind: 'introduction', identity, state, incarnation: drawCount(), age: drawCount() }
    }
    for (let step = 0; step < 60; step++) {
      const { tag: sender, address } = random.pick(identities)
      const message = { sender, incarnation: drawCount(), rumors: [drawRumor(), drawRumor()] }
      world.inject(random.pick(hosts).address, address, encodeCraftedMessage(message))
      if (step === 20) partitionHosts(world, hosts.slice(0, 1))
      world.run(random.pick([0, 1, 100, 1000]))
    }
    refutations += world.events.filter(({ event }) => event.kind === 'member.refuted').length
    for (const host of hosts) if (host.node !== undefined) diagnoseAt(world, host)
  })
  expect(refutations).toBeGreaterThan(0)
})

test('a bootstrap is refused if a node claims more tokens than a record holds for one', () => {
  const world = new World({ seed: 1, expect: 2, tokens: 2000 })
  const hosts = world.boot(2)
  world.run(5000)
  expect(hosts.map(getRingEpoch)).toEqual([0, 0])
  expect(world.events.map(({ event }) => event)).toContainEqual(
    expect.objectContaining({ kind: 'ring.refused', wish: 'found' }),
  )
})

test("a store's address is redacted even if that makes it longer than an address can be", () => {
  const { world, hosts } = bootstrapCluster(1, { seed: 1 })
  const [host] = hosts as [VirtualHost]
  const value = encodeStoreStatus({ state: 'up', address: 'db&token=x&'.padEnd(255, 'a') })
  world.sendCommand(host, { kind: 'publish', key: STORE_STATUS_METADATA_KEY, value })
  const { members } = redactStoreAddresses(assertDefined(host.node, 'a node').view(world.now))
  expect(members.map((member) => findMemberStore(member)?.address)).toEqual([
    'db&token=[redacted]&'.padEnd(255, 'a'),
  ])
})
