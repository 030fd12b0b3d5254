/**
 * Tests how a user-supplied agent address is normalized to a URL, and which inputs are rejected.
 */
import { expect, test } from '@jest/globals'
import { parseAgentUrl } from '../../src/client/address.ts'

test.each([
  ['localhost', 'http://localhost:7980'],
  ['10.0.0.1:80', 'http://10.0.0.1'],
  ['[::1]', 'http://[::1]:7980'],
  ['[::1]:1', 'http://[::1]:1'],
  ['http://host:1/', 'http://host:1'],
  ['HTTP://host:1', 'http://host:1'],
  ['Https://host', 'https://host'],
  // An agent behind a reverse proxy with a path prefix.
  ['https://host/murmur/', 'https://host/murmur'],
  ['unix:/run/murmur.sock', 'unix:/run/murmur.sock'],
])('parseAgentUrl normalizes %s to %s', (input, url) => {
  expect(parseAgentUrl(input)).toBe(url)
})

test.each([
  ...['', 'http://', '::::', '::1', 'host]', '[::1', 'host:x', 'unix:name'],
  // A bare port, which the URL parser would read as an IPv4 address in integer form.
  ...['7980', '80'],
  ...['localhost/', 'host:1/', 'host/path:1', 'host\\path', 'host?a=1', 'host#a'],
  ...['ftp://host', 'ftp://host:1', 'file:///host', 'mailto:me@host', 'http:/host'],
  ...['http://host:1?', 'http://host:1/?a=1', 'http://host:1/#a'],
])('parseAgentUrl rejects %j', (input) => {
  expect(parseAgentUrl(input)).toBeUndefined()
})
