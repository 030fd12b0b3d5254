/** The stop check, `moves` and the doctor agree on whether a change can proceed. */
import { expect, test } from '@jest/globals'
import { World } from '../../../simulations/engine/world.ts'
import { createMovesReport } from '../../../src/agent/api/responses/moves-report.ts'
import { BUILD_METADATA_KEY, STREAMING_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { encodeStreamProgress } from '../../../src/cluster/changes/wire/streaming-metadata.ts'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { encodeBuild } from '../../../src/cluster/changes/wire/build-metadata.ts'
import { findStopObjections } from '../../../src/reports/stop-safety.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { createVirtualAgentSources } from '../../agent/virtual-agent.ts'
import {
  NOW,
  allMembers,
  createGossipView,
  createMember,
  createRingView,
  fourNodeRing,
} from '../views.ts'
import { diagnoseAt } from './doctor-helpers.ts'
import { getRingRecord, submitChange, waitForRingRecord } from './ring-helpers.ts'

/** Starts a ring in which every node replicates everything, and a join that never finishes streaming. */
function startJoin(size: number) {
  const world = new World({ seed: 1, expect: size, tokens: 4, keepsData: true })
  const members = Array.from({ length: size }, (_, i) => world.add(`n${i + 1}`))
  for (const host of members) world.start(host, world.seedsOf(host))
  waitForRingRecord(world, members, ({ epoch }) => epoch === 1)
  const n1 = world.host('n1')
  const replication = networkTopologyStrategy({ dc1: size })
  submitChange(world, n1, { kind: 'create', name: 'shop', replication })
  waitForRingRecord(world, members, ({ keyspaces }) => keyspaces.length === 1)
  const joiner = world.add('joiner')
  world.start(joiner, world.seedsOf(joiner))
  world.run(10_000)
  const sources = createVirtualAgentSources(world, n1)
  const listFirstSteps = (
    all: readonly { readonly steps?: readonly { readonly do: string }[] }[],
  ) => all.flatMap(({ steps = [] }) => steps.slice(0, 1).map((step) => step.do))
  return {
    world,
    n1,
    joiner,
    moveId: getRingRecord(n1).moves[0]?.id ?? '',
    assess: () => ({
      stop: findStopObjections(sources.view(), sources.ring()).map(({ code }) => code),
      moves: listFirstSteps(createMovesReport(sources).moves),
      doctor: listFirstSteps(diagnoseAt(world, n1).filter(({ code }) => code === 'movement.waits')),
    }),
  }
}

test('a member must not stop during a join, but may once the joining node is lost', () => {
  const { world, joiner, assess } = startJoin(5)
  expect(assess()).toMatchObject({ stop: ['movement.waits'], moves: [] })
  world.crash(joiner)
  world.run(10_000)
  expect(assess()).toEqual({ stop: [], moves: ['start'], doctor: ['start'] })
})

test('with three replicas, writes need every member while a joining node is lost, until its join is cancelled', () => {
  const { world, n1, joiner, moveId, assess } = startJoin(3)
  world.crash(joiner)
  world.run(10_000)
  expect(assess().stop).toEqual(['rows.unavailable'])
  submitChange(world, n1, { kind: 'cancel', move: moveId })
  world.run(10_000)
  expect(assess()).toEqual({ stop: [], moves: [], doctor: [] })
})

test.each(['full', 'damaged'] as const)(
  'a join that is stalled by a %s disk prevents no stop, and nobody advises waiting for it',
  (cause) => {
    const { world, joiner, moveId, assess } = startJoin(3)
    const progress = {
      ranges: 1,
      rangesDone: 0,
      fraction: 0,
      bytes: 0,
      bytesLeft: null,
      secondsLeft: null,
    }
    const value = encodeStreamProgress([
      { move: moveId, ...progress, waitsFor: [cause], causes: [cause] },
    ])
    world.sendCommand(joiner, { kind: 'publish', key: STREAMING_METADATA_KEY, value })
    world.run(3000)
    const step = cause === 'full' ? 'mend' : 'run'
    expect(assess()).toEqual({ stop: [], moves: [step], doctor: [step] })
  },
)

test('the doctor advises upgrading an agent that is too old to join, not waiting for it', () => {
  const ring = { ...fourNodeRing, record: { ...fourNodeRing.record, features: MAX_FEATURE_LEVEL } }
  const listSteps = (featureLevel: number) => {
    const value = encodeBuild({ version: 'test', commit: null, featureLevel })
    const joiner = createMember('n9', { facts: [{ key: BUILD_METADATA_KEY, value, version: 1 }] })
    const found = diagnose(createGossipView(...allMembers, joiner), createRingView(ring), NOW)
    return found.find(({ code }) => code === 'node.outside')?.steps.map((step) => step.do)
  }
  expect(listSteps(MAX_FEATURE_LEVEL)).toEqual(['wait'])
  expect(listSteps(MAX_FEATURE_LEVEL - 1)).toEqual(['mend'])
})
