/** Checks the larger cases of the batch model. */
import { describe, expect, test } from '@jest/globals'
import {
  ALL_JOIN,
  BatchModel,
  COMPLETE,
  LATE_WITHDRAWAL,
  ONE_EXCHANGED,
  SPARE_JOINER,
  TWO_EXCHANGED,
  TWO_JOIN,
  TWO_LEAVE,
  type BatchCase,
} from './batch-movement-model.ts'

describe('a batch completes and loses no acknowledged write', () => {
  test.each<BatchCase>([
    ['when a joiner is cancelled at any time', { ...TWO_JOIN, path: [1, ...COMPLETE] }, [2, 3, 4]],
    [
      'when two joiners are cancelled in turn',
      { ...SPARE_JOINER, path: [1, 2, ...COMPLETE] },
      [3, 4],
    ],
    [
      'when a joiner that is already read is cancelled',
      { ...TWO_JOIN, path: LATE_WITHDRAWAL },
      [2, 3, 4],
    ],
    [
      'when one of three new replicas is cancelled',
      { ...ALL_JOIN, path: [1, ...COMPLETE] },
      [2, 3, 4],
    ],
    [
      'when one of three new replicas is cancelled after it was read',
      { ...ALL_JOIN, path: LATE_WITHDRAWAL },
      [2, 3, 4],
    ],
    [
      'when all replicas of a range leave',
      { ...ALL_JOIN, kind: 'leave', path: COMPLETE },
      [4, 5, 6],
    ],
    ['when a leave is cancelled', { ...TWO_LEAVE, path: [1, ...COMPLETE] }, [1, 3, 4]],
    [
      'when a leave is cancelled after its successor was read',
      { ...TWO_LEAVE, path: LATE_WITHDRAWAL },
      [1, 3, 4],
    ],
    ['when two of three replicas are exchanged', { ...TWO_EXCHANGED, path: COMPLETE }, [3, 4, 5]],
    [
      'when one of two successors is cancelled after it was read',
      { ...TWO_EXCHANGED, path: ['advance', 4, 'advance', ...COMPLETE] },
      [1, 3, 5],
    ],
    [
      'when an exchanged node stays, and its successor gets another token',
      { ...ONE_EXCHANGED, path: [1, ...COMPLETE] },
      [1, 2, 3],
    ],
    [
      'when an exchanged node stays after its successor was read',
      { ...ONE_EXCHANGED, path: LATE_WITHDRAWAL },
      [1, 2, 3],
    ],
  ])(
    '%s',
    (_, scenario, finalReplicas) => {
      const model = new BatchModel(scenario)
      expect(model.finalReplicas).toEqual(finalReplicas)
      expect(model.explore()).toEqual({ losesWrite: false, completes: true })
    },
    300_000,
  )
})
