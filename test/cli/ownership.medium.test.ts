/**
 * Every surface shows the ownership that the planner balances. Random clusters go through random
 * changes, and each table is compared with shares that this file computes from replica sets.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import * as v from 'valibot'
import { findIdealShares } from '../../simulations/swarm/ring/checkers/imbalance.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { NO_COLOURS } from '../../src/cli/command-context.ts'
import { formatDryRun } from '../../src/cli/layout/changes.ts'
import { formatStatusForOutput } from '../../src/cli/layout/fitted-status.ts'
import { renderLiveView } from '../../src/cli/layout/live-view.ts'
import { formatOwnershipNote } from '../../src/cli/layout/ownership.ts'
import { assignColours, NODE_COLOURS } from '../../src/cli/layout/node-colours.ts'
import { drawRing } from '../../src/cli/layout/ring-drawing.ts'
import { formatRing } from '../../src/cli/layout/ring.ts'
import { changeSchemas } from '../../src/client/api/change-schemas.ts'
import { responseSchemas } from '../../src/client/api/response-schemas.ts'
import type { RingChange } from '../../src/cluster/change-request.ts'
import { createChangePreview } from '../../src/cluster/changes/preview/dry-run.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getAllocationReplication, getTokenRing } from '../../src/cluster/plan/layout.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import type { RecordMember, RingRecord } from '../../src/cluster/record/record.ts'
import { createRingStatus } from '../../src/reports/ring-status.ts'
import { createClusterStatus } from '../../src/reports/status.ts'
import { renderTop } from '../../src/features/monitoring/cli/top-layout.ts'
import { getPlacement } from '../../src/ring/placement.ts'
import { networkTopologyStrategy, simpleStrategy } from '../../src/ring/replication.ts'
import { formatToken } from '../../src/ring/token.ts'
import { createJoiningNode, finishMoves, planChanges } from '../cluster/fixture.ts'
import { createGossipView, createMember, createRingView } from '../cluster/views.ts'
import { sample } from '../harness/soak.ts'
import { HEALTHY_DOCTOR } from './idle-responses.ts'

const COLUMNS = 80
type Shares = ReadonlyMap<string, number>

/** The factor that ownership counts in each datacenter; the key null stands for the whole ring. */
function listExpectedFactors({ keyspaces, members }: RingRecord): Map<string | null, number> {
  const replications = keyspaces.map(({ replication }) => replication)
  const isSimple = replications.length > 0 && replications.every(({ kind }) => kind === 'simple')
  const dcs = isSimple ? [null] : [...new Set(members.map(({ dc }) => dc))].sort()
  return new Map(
    dcs.map((dc) => {
      const factors = replications.map((each) =>
        each.kind === 'simple' ? each.factor.all : (each.factors.get(dc ?? '')?.all ?? 0),
      )
      return [dc, factors.length === 0 ? 3 : Math.max(...factors)]
    }),
  )
}

/** Takes the first node of each rack, and no more further nodes than the racks leave places. */
function chooseReplicas(clockwise: readonly RecordMember[], factor: number, usesRacks: boolean) {
  const nodes = [...new Set(clockwise)]
  if (!usesRacks) return nodes.slice(0, factor)
  let repeats = factor - new Set(nodes.map(({ rack }) => rack)).size
  const isFirstOfRack = (node: RecordMember) =>
    nodes.find(({ rack }) => rack === node.rack) === node
  return nodes.filter((node) => isFirstOfRack(node) || repeats-- > 0).slice(0, factor)
}

/** Adds up the ranges of which each node is a replica, by name. */
function computeShares(record: RingRecord): Shares {
  const tokens = record.members
    .flatMap((node) => node.tokens.map((token) => ({ node, at: BigInt(formatToken(token)) })))
    .sort((a, b) => (a.at < b.at ? -1 : 1))
  const shares = new Map(record.members.map(({ name }) => [name, 0]))
  const factors = listExpectedFactors(record)
  tokens.forEach(({ at }, i) => {
    const size = Number(BigInt.asUintN(64, at - (tokens.at(i - 1)?.at ?? 0n))) / 2 ** 64
    const clockwise = [...tokens.slice(i), ...tokens.slice(0, i)].map(({ node }) => node)
    for (const [dc, factor] of factors) {
      const candidates = clockwise.filter((node) => dc === null || node.dc === dc)
      for (const { name } of chooseReplicas(candidates, factor, dc !== null))
        shares.set(name, (shares.get(name) ?? 0) + size)
    }
  })
  return shares
}

function computeFairShares(record: RingRecord): Shares {
  const placement = getPlacement(getTokenRing(record), getAllocationReplication(record, []))
  const shares = findIdealShares(placement)
  const factors = listExpectedFactors(record)
  return new Map(
    record.members.map(({ name, hostId, dc }) => [
      name,
      factors.get(dc) === 0 ? 0 : (shares.get(hostId) ?? NaN),
    ]),
  )
}

/** The highest ratio of a node's share to its fair share. */
function computeImbalance(record: RingRecord, shares: Shares): number {
  const ratios = [...computeFairShares(record)].map(([name, fair]) =>
    fair === 0 ? 0 : (shares.get(name) ?? NaN) / fair,
  )
  return Math.max(...ratios)
}

/**
 * Reads one column of percentages by node name. A dash is a node outside the ring.
 * @param column counts only the percentages and dashes of a line
 */
function readShares(lines: readonly string[], column = 0): Shares {
  const shares = new Map<string, number>()
  for (const words of lines.map((line) => line.split(/[ │]+/))) {
    const name = words.find((word) => /^n\d+$/.test(word))
    const cell = words.filter((word) => /^([\d.]+%|-)$/.test(word)).at(column)
    if (name !== undefined && cell !== undefined && cell !== '-')
      shares.set(name, parseFloat(cell) / 100)
  }
  return shares
}

/** Lists the nodes whose shares differ by more than rounding to a tenth of a percent explains. */
function listDifferences(shown: Shares, expected: Shares) {
  return [...new Set([...shown.keys(), ...expected.keys()])]
    .map((name) => ({ name, shown: shown.get(name) ?? NaN, expected: expected.get(name) ?? NaN }))
    .filter((node) => !(Math.abs(node.shown - node.expected) <= 0.000501))
}

function createReports(encoded: EncodedRecord) {
  const view = createGossipView(...encoded.record.members.map(({ name }) => createMember(name)))
  return {
    status: createClusterStatus(view, undefined, createRingView(encoded)),
    ring: createRingStatus(view, undefined, encoded),
  }
}

function renderSurfaces(encoded: EncodedRecord): Record<string, string[]> {
  const { status, ring } = createReports(encoded)
  const cluster = { status, agentAddress: 'a:1', events: [], error: undefined }
  const doctor = { ...HEALTHY_DOCTOR, mayFail: 1 }
  const details = { doctor, moves: { moves: [], intents: [] }, locks: [], notUpSince: [] }
  const top = { cluster, details, now: 0, order: 'o', isReversed: false, scrollOffset: 0 } as const
  const live = { title: '', cluster, showNames: true, footer: [] }
  const response = v.parse(responseSchemas.ring, ring)
  return {
    status: formatStatusForOutput({ terminal: true, columns: COLUMNS }, status, {}),
    ring: formatRing(response, true, COLUMNS),
    'ring --draw': drawRing(
      {
        ring: response,
        keyspaces: [],
        moves: [],
        colours: assignColours(new Map(), response.nodes),
      },
      COLUMNS,
      'none',
    ),
    top: renderTop(top, COLUMNS, 40, NO_COLOURS),
    'local up': renderLiveView(live, COLUMNS, 24, NO_COLOURS),
  }
}

function checkSurfaces(encoded: EncodedRecord): void {
  const expected = computeShares(encoded.record)
  const { status } = createReports(encoded)
  expect(status.ownershipBasis?.factors.map(({ dc, replicas }) => [dc, replicas])).toEqual([
    ...listExpectedFactors(encoded.record),
  ])
  const [note] = formatOwnershipNote(status)
  for (const [surface, lines] of Object.entries(renderSurfaces(encoded))) {
    const shown = readShares(lines, surface === 'ring --draw' ? 1 : 0)
    // The drawing of a larger ring groups some nodes; `ring-drawing.test.ts` checks their shares.
    const hasGroups = surface === 'ring --draw' && expected.size > NODE_COLOURS.length
    const listed = hasGroups ? new Map([...expected].filter(([name]) => shown.has(name))) : expected
    expect({
      surface,
      differences: listDifferences(shown, listed),
      namesReplication: lines.join(' ').includes(assertDefined(note, 'a note')),
      tooWide: lines.filter((line) => line.length > COLUMNS),
    }).toEqual({ surface, differences: [], namesReplication: true, tooWide: [] })
  }
}

/** Returns the shares that a reader of the dry run expects before and after the change. */
function checkDryRun(before: EncodedRecord, started: RingRecord, after: EncodedRecord) {
  const preview = createChangePreview(before.record, started, new Map())
  const response = { verdict: 'done', why: '', next: null, plan: { ...preview, copies: [] } }
  const lines = formatDryRun(v.parse(changeSchemas.preview, response), COLUMNS)
  expect(lines.filter((line) => line.length > COLUMNS)).toEqual([])
  expect(preview.ownershipBasis).toEqual({
    before: createReports(before).status.ownershipBasis,
    after: createReports(after).status.ownershipBasis,
  })
  // A node that the table omits keeps the share that `status` shows.
  const now = readShares(lines, 0)
  const afterwards = readShares(lines, 1)
  const unlisted = [...readShares(renderSurfaces(before)['status'] ?? [])].filter(
    ([name]) => !now.has(name),
  )
  const shown = {
    before: new Map([...unlisted, ...now]),
    after: new Map([...unlisted, ...afterwards]),
  }
  expect(listDifferences(shown.before, computeShares(before.record))).toEqual([])
  expect(listDifferences(shown.after, computeShares(after.record))).toEqual([])
  const fairShares = [...computeFairShares(after.record)].filter(([name]) => afterwards.has(name))
  expect(listDifferences(readShares(lines, 2), new Map(fairShares))).toEqual([])
  return shown
}

const anyLocation = fc.constantFrom('r1', 'r1', 'r1', 'r2', 'r3', 'r4', 'dc2/r1', 'dc2/r2')
const anyFactor = fc.integer({ min: 1, max: 4 })
const anyReplication = fc.oneof(
  anyFactor.map(simpleStrategy),
  fc
    .record({ dc1: anyFactor, dc2: anyFactor }, { requiredKeys: ['dc1'] })
    .map(networkTopologyStrategy),
)
const anyStep = fc.record({
  kind: fc.constantFrom('join', 'leave', 'leave', 'reweight', 'create', 'alter', 'drop'),
  index: fc.nat(),
  location: anyLocation,
  replication: anyReplication,
  keyspace: fc.constantFrom('shop', 'logs'),
  weight: fc.constantFrom(250, 750, 1000),
})
type Step = typeof anyStep extends fc.Arbitrary<infer T> ? T : never

const createNode = (number: number, location: string) =>
  createJoiningNode(`n${number}@${location}`, 8, MAX_FEATURE_LEVEL)

function toChange(step: Step, { members, epoch }: RingRecord): RingChange {
  const { kind, keyspace: name, replication, weight } = step
  const { hostId } = assertDefined(members[step.index % members.length], 'a member')
  if (kind === 'join') return { kind, who: createNode(20 + epoch, step.location) }
  if (kind === 'leave') return { kind, hostId, force: true }
  if (kind === 'reweight') return { kind, hostId, weight }
  return kind === 'drop' ? { kind, name } : { kind, name, replication }
}

test('all tables and dry runs show the ownership that replica sets give, and a rebalance improves it as promised', async () => {
  const applied = new Set<string>()
  const apply = (before: EncodedRecord, change: RingChange): EncodedRecord => {
    const result = planChanges(before, [change])
    const decision = result.kind === 'next' ? result.decided[0]?.decision : undefined
    if (result.kind !== 'next' || decision?.kind !== 'done') return before
    const after = finishMoves(assertDefined(encodeRecord(result.record), 'a record that fits'))
    const shown = checkDryRun(before, result.record, after)
    checkSurfaces(after)
    applied.add(change.kind)
    if (decision.reason.code !== 'rebalance.started') return after
    const from = computeImbalance(before.record, shown.before)
    const to = computeImbalance(after.record, shown.after)
    // The gain may be smaller than the tables' rounding.
    expect(computeImbalance(after.record, computeShares(after.record))).toBeLessThan(
      computeImbalance(before.record, computeShares(before.record)),
    )
    expect(Math.abs(from - decision.reason.from)).toBeLessThan(0.015)
    expect(Math.abs(to - decision.reason.to)).toBeLessThan(0.015)
    return after
  }
  const anyLayout = fc.array(anyLocation, { minLength: 3, maxLength: 9, size: 'max' })
  const anySteps = fc.array(anyStep, { minLength: 3, maxLength: 6 })
  await fc.assert(
    fc.property(anyLayout, anySteps, (locations, steps) => {
      let ring = createFirstRecord(
        locations.map((location, i) => createNode(i + 1, location)),
        0,
      )
      checkSurfaces(ring)
      for (const step of steps)
        ring = apply(apply(ring, toChange(step, ring.record)), { kind: 'rebalance', bar: 1050 })
    }),
    { seed: 1, numRuns: sample(2000, 30) },
  )
  expect([...applied].sort()).toEqual([
    'alter',
    'create',
    'drop',
    'join',
    'leave',
    'rebalance',
    'reweight',
  ])
})
