import { assertDefined } from '../../../../src/base/assert.ts'

export function mustExist<T>(value: T | undefined): T {
  return assertDefined(value, 'a defined value')
}
