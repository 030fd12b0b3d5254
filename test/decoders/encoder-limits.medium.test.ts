/**
 * Checks that every encoder rejects values that exceed its decoder's limits, so that everything
 * written can be read.
 */
import { test } from '@jest/globals'
import * as fc from 'fast-check'
import { formats } from './formats.ts'
import { sample } from '../harness/soak.ts'

test.each(formats)('$name', async ({ property }) => {
  await fc.assert(property, { numRuns: sample(500, 2), endOnFailure: true })
})
