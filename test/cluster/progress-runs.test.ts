/** Tests the run-length encoding of a progress summary. */
import { expect, test } from '@jest/globals'
import { Random } from '../../src/base/random.ts'
import {
  getProgressFlags,
  toProgressRuns,
} from '../../src/cluster/changes/wire/progress-summary.ts'

test('runs give each member its flags, and none to members beyond their end', () => {
  const random = Random.from(1)
  for (let length = 0; length < 40; length++) {
    const flags = Uint8Array.from({ length }, () => random.pick([0, 3, 11]))
    // A member's own report starts with an empty run if it is the first member.
    const runs = [[0, 127] as const, ...toProgressRuns(flags)]
    const found = Array.from({ length: length + 2 }, (_, index) => getProgressFlags(runs, index))
    expect(found).toEqual([...flags, 0, 0])
  }
})
