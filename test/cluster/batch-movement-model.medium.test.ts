/** Checks the quicker cases of the batch model, and shows that each safeguard is needed. */
import { describe, expect, test } from '@jest/globals'
import {
  ALL_JOIN,
  BatchModel,
  COMPLETE,
  LATE_DOUBLE_WITHDRAWAL,
  ONE_EXCHANGED,
  ONE_STAYS,
  SPARE_JOINER,
  TWO_EXCHANGED,
  TWO_JOIN,
  type BatchCase,
  type BatchScenario,
} from './batch-movement-model.ts'

describe('a batch completes and loses no acknowledged write', () => {
  test.each<BatchCase>([
    ['when all replicas of a range change', { ...ALL_JOIN, path: COMPLETE }, [1, 2, 3]],
    [
      'when a joiner is dead and its range falls back to an old owner',
      { ...TWO_JOIN, path: [1, ...COMPLETE], dead: [1] },
      [2, 3, 4],
    ],
    ['when a range falls to another joiner', { ...SPARE_JOINER, path: [1, ...COMPLETE] }, [2, 3]],
    ['when two joiners that are already read are removed', LATE_DOUBLE_WITHDRAWAL, [3, 4, 5]],
    ['when one new replica takes over from three', { ...ONE_STAYS, path: COMPLETE }, [4]],
    ['when one of three nodes is exchanged', { ...ONE_EXCHANGED, path: COMPLETE }, [2, 3, 4]],
    ['when the exchanged node is dead', { ...ONE_EXCHANGED, path: COMPLETE, dead: [1] }, [2, 3, 4]],
    ['when its successor is dead', { ...ONE_EXCHANGED, path: [4], dead: [4] }, [1, 2, 3]],
    [
      'when its successor is cancelled after it was read',
      { ...ONE_EXCHANGED, path: ['advance', 4, 'advance'], abandoned: [4] },
      [1, 2, 3],
    ],
    [
      'when one of two successors is dead, and the other exchange goes on',
      { ...TWO_EXCHANGED, path: [4, ...COMPLETE], dead: [4] },
      [1, 3, 5],
    ],
  ])('%s', (_, scenario, finalReplicas) => {
    const model = new BatchModel(scenario)
    expect(model.finalReplicas).toEqual(finalReplicas)
    expect(model.explore()).toEqual({ losesWrite: false, completes: true })
  })
})

describe('a weakened batch loses a write', () => {
  test.each<[string, BatchScenario]>([
    [
      'when a joiner does not stream again a range that it shared with a withdrawn one',
      { ...TWO_JOIN, path: [1, ...COMPLETE], fault: 'keeps what it streamed' },
    ],
    [
      'when a successor does not stream again after the exchange beside it was cancelled',
      { ...TWO_EXCHANGED, path: [4, ...COMPLETE], fault: 'keeps what it streamed' },
    ],
    [
      'when the only new replica streams from one of three old ones',
      { ...ONE_STAYS, path: COMPLETE, fault: 'streams from the replaced replica only' },
    ],
    [
      'when a joiner that is already read is withdrawn without a barrier',
      { ...LATE_DOUBLE_WITHDRAWAL, fault: 'skips the rollback barrier' },
    ],
    [
      'when the barrier leaves out two joiners of one range',
      { ...LATE_DOUBLE_WITHDRAWAL, fault: 'leaves out every abandoned joiner' },
    ],
  ])('%s', (_, scenario) => {
    expect(new BatchModel(scenario).explore().losesWrite).toBe(true)
  })
})
