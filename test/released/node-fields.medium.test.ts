/** The data that a host reads from the exported `Node` keeps its released field names. */
import { expect, test } from '@jest/globals'
import * as core from '../../src/entry/core.js'
import { readFixture } from './fixtures.js'
import { listNodeFields } from './node-fields.js'

function readPaths(build: string): string[] {
  return readFixture(`node-fields-${build}.txt`).trim().split('\n')
}

test('a running Node has every field that it had in the releases from b1117093 on', () => {
  const current = new Set(listNodeFields(core))
  for (const build of [
    'b1117093',
    'ec7a2f0c',
    'ed50286d',
    '691f3849',
    'a37075624',
    'd02c54564',
    '23a532577',
    'e2ec3faa9',
    'c387a2ddc',
  ]) {
    const released = readPaths(build)
    expect(released).toContain('record.record.locks.since')
    expect({ build, missing: released.filter((path) => !current.has(path)) }).toEqual({
      build,
      missing: [],
    })
  }
})

test('a MemberView needs no field that it lacked in b1117093', () => {
  // The type check fails here if the interface gains a required field.
  const member: core.MemberView = {
    ...{ hostId: 'a', name: 'n1', address: '10.0.0.1:7946', dc: 'dc1', rack: 'rack1' },
    ...{ liveness: 'up', gone: null, generation: 1, incarnation: 0, tokenCount: 0, phi: null },
    ...{ rtt: null, since: 0, version: 0, facts: [], observers: [], self: true },
  }
  expect(readPaths('b1117093')).toEqual(
    expect.arrayContaining(Object.keys(member).map((name) => `view().members[].${name}`)),
  )
})
