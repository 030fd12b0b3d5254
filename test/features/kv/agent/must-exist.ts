import { assertDefined } from '../../../../src/base/assert.js'

export function mustExist<T>(value: T | undefined): T {
  return assertDefined(value, 'a defined value')
}
