/** Tests when the dashboard draws the ownership before and after a change. */
import { expect, test } from '@jest/globals'
import type { ChangeSteps } from '../../../src/features/common/cli/change-steps.js'
import { OwnershipChangeBars } from '../../../src/features/dashboard/page/panels/ownership-change.js'

test.each([
  { after: 1, hasBars: false },
  { after: 0.75, hasBars: true },
])(
  'if a node owned everything and now owns $after, bars are drawn: $hasBars',
  ({ after, hasBars }) => {
    const nodes = [{ name: 'n1', before: 1, after, fairBefore: 1, fairAfter: after }]
    const change = { before: {}, result: { nodes } } as unknown as ChangeSteps
    expect(OwnershipChangeBars({ change }) !== null).toBe(hasBars)
  },
)
