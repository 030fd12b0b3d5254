/** Messages name what their reader can change, and leave commands to be typed. */
import { expect, test } from '@jest/globals'
import { inWordsOf, type Origins } from '../../../src/agent/configuration/origins.js'

const typed: Origins = { usual: 'flag', of: { kv: { variable: 'MURMUR_KV' } } }
const given: Origins = { usual: 'program', of: {} }

test.each([
  ['Start it with --kv.', 'Start it with MURMUR_KV.', 'Start it with `kv`.'],
  [
    'Start it with --data-dir DIR.',
    'Start it with --data-dir DIR.',
    'Start it with `dataDir: DIR`.',
  ],
  [
    "Type `murmur agent --join CODE --data-dir 'my data' --kv`.",
    "Type `murmur agent --join CODE --data-dir 'my data' --kv`.",
    "Type `join: CODE, dataDir: 'my data', kv`.",
  ],
  [
    'Type `murmur remove n1 --accept-data-loss`.',
    'Type `murmur remove n1 --accept-data-loss`.',
    'Type `murmur remove n1 --accept-data-loss`.',
  ],
  [
    'Move /srv/shop--kv away (--kv).',
    'Move /srv/shop--kv away (MURMUR_KV).',
    'Move /srv/shop--kv away (`kv`).',
  ],
])('%s', (message, onHost, inProgram) => {
  expect(inWordsOf(typed, message)).toBe(onHost)
  expect(inWordsOf(given, message)).toBe(inProgram)
})

test.each([
  ['with --dc US-EAST, and', 'with `dc: US-EAST` in a.yaml, and'],
  ['with --dc dc1 --tokens 16.', 'with `dc: dc1` in a.yaml MURMUR_TOKENS=16.'],
  ["with --dc 'Joe'\\''s rack'.", 'with `dc: "Joe\'s rack"` in a.yaml.'],
  ['with --dc [::]:7946, which', 'with `dc: "[::]:7946"` in a.yaml, which'],
  ['(with --dc eu-west.a)', '(with `dc: eu-west.a` in a.yaml)'],
  ["--dc doesn't change.", "`dc` in a.yaml doesn't change."],
])('a value stays whole, and with its setting: %s', (message, said) => {
  const of = { dc: { file: 'a.yaml' }, tokens: { variable: 'MURMUR_TOKENS' } }
  expect(inWordsOf({ usual: 'flag', of }, message)).toBe(said)
})
