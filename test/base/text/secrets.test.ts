import { expect, test } from '@jest/globals'
import { command } from '../../../src/base/text/message.ts'
import { redactSecrets, stripPrivateFields } from '../../../src/base/text/secrets.ts'

test.each([
  'murmur1-C211cm11cmF0aW9uSECRET',
  'http://u:SECRET@host:80/path',
  'http://u:a/b#c@SECRET@host/',
  'https://SECRET@host/',
  '/health?a=1&access_token=SECRET',
])('the secret in %s is redacted', (text) => {
  expect(redactSecrets(`cannot use "${text}".`)).not.toContain('SECRET')
})

test.each([
  'murmur1-deployment-7d9f8b6c5d-x2k4p.example.com',
  'murmur_ring_epoch',
  'http://host:80/users/a@b',
  'Pass either ?key=TEXT, or /v1/ring?keyspace=NAME.',
])('%s is not mistaken for a secret', (text) => {
  expect(redactSecrets(text)).toBe(text)
})

test('a deeply nested request body is not shown', () => {
  expect(stripPrivateFields(`${'['.repeat(100_000)}${']'.repeat(100_000)}`)).toBe('[redacted]')
})

test('an advised command puts a node name that looks like a flag after --', () => {
  expect(command('remove', 'n1', '-n3', '--dry-run').text).toBe(
    '`murmur remove --dry-run -- n1 -n3`',
  )
  expect(command('remove', 'n1', '--dry-run').text).toBe('`murmur remove n1 --dry-run`')
})
