/** The data that a host reads from the exported `Node` keeps its released field names. */
import { expect, test } from '@jest/globals'
import * as core from '../../src/entry/core.js'
import { readFixture } from './fixtures.js'
import { listNodeFields } from './node-fields.js'

test('a running Node has every field that it had in b1117093', () => {
  const released = readFixture('node-fields-b1117093.txt').trim().split('\n')
  expect(released).toContain('record.record.locks.since')
  const current = new Set(listNodeFields(core))
  expect(released.filter((path) => !current.has(path))).toEqual([])
})
