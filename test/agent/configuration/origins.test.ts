/**
 * Tests that messages spell a setting as the user supplied it: flag, variable, file key or library
 * option.
 */
import { expect, test } from '@jest/globals'
import { renderForOrigins, type Origins } from '../../../src/agent/configuration/origins.ts'
import { command, msg, setting } from '../../../src/base/text/message.ts'

const cliOrigins: Origins = { usual: 'flag', of: { kv: { variable: 'MURMUR_KV' } } }
const libraryOrigins: Origins = { usual: 'program', of: {} }

test.each([
  [setting('kv'), 'MURMUR_KV', '`kv`'],
  [setting('dataDir', 'DIR'), '--data-dir DIR', '`dataDir: DIR`'],
  [
    command('agent --join TOKEN --data-dir', 'my data', '--kv'),
    "`murmur agent --join TOKEN --data-dir 'my data' --kv`",
    "`join: TOKEN, dataDir: 'my data', kv`",
  ],
  [
    command('remove n1 --accept-data-loss'),
    '`murmur remove n1 --accept-data-loss`',
    '`murmur remove n1 --accept-data-loss`',
  ],
  [msg`/srv/shop --kv (${setting('kv')})`, '/srv/shop --kv (MURMUR_KV)', '/srv/shop --kv (`kv`)'],
])('%s is spelled for a command line and for an application', (message, forCli, forLibrary) => {
  expect(renderForOrigins(cliOrigins, message)).toBe(forCli)
  expect(renderForOrigins(libraryOrigins, message)).toBe(forLibrary)
})

test.each([
  [setting('dc', 'US-EAST'), '`dc: US-EAST` in a.yaml'],
  [setting('tokens', 16), 'MURMUR_TOKENS=16'],
  [setting('tokens', 'a b'), "MURMUR_TOKENS='a b'"],
  [setting('dc', "Joe's rack"), '`dc: "Joe\'s rack"` in a.yaml'],
  [setting('dc', '[::]:7946'), '`dc: "[::]:7946"` in a.yaml'],
  [setting('dc'), '`dc` in a.yaml'],
])('the value of %s is quoted as its origin requires', (message, expected) => {
  const bySetting = { dc: { file: 'a.yaml' }, tokens: { variable: 'MURMUR_TOKENS' } }
  expect(renderForOrigins({ usual: 'flag', of: bySetting }, message)).toBe(expected)
})
