/** Tests when the dashboard draws the ownership before and after a change. */
import { expect, test } from '@jest/globals'
import { selectChangedOwners } from '../../../src/features/dashboard/page/panels/changed-owners.ts'

test('ownership is drawn before and after a change only if it has changed', () => {
  const same = { name: 'n1', before: 1, after: 1, fairBefore: 1, fairAfter: 1 }
  const smaller = { ...same, name: 'n2', after: 0.75 }
  expect(selectChangedOwners([same])).toBeUndefined()
  expect(selectChangedOwners([smaller, same])).toEqual({ shown: [same, smaller], more: 0 })
})
