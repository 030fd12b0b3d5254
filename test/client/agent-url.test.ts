/** The address of an agent as people give it: what is one, and what only looks like one. */
import { expect, test } from '@jest/globals'
import { parseAgentUrl } from '../../src/client/address.js'

test.each([
  ['localhost', 'http://localhost:7980'],
  ['10.0.0.1:80', 'http://10.0.0.1'],
  ['[::1]', 'http://[::1]:7980'],
  ['[::1]:1', 'http://[::1]:1'],
  ['http://host:1/', 'http://host:1'],
  ['HTTP://host:1', 'http://host:1'],
  ['Https://host', 'https://host'],
  // An agent behind a proxy that gives it a path.
  ['https://host/murmur/', 'https://host/murmur'],
  ['unix:/run/murmur.sock', 'unix:/run/murmur.sock'],
])('%s is %s', (given, url) => {
  expect(parseAgentUrl(given)).toBe(url)
})

test.each([
  ...['', 'http://', '::::', '::1', 'host]', '[::1', 'host:x', 'unix:name'],
  // A port alone, which a URL would take for a number that stands for four.
  ...['7980', '80'],
  ...['localhost/', 'host:1/', 'host/path:1', 'host\\path', 'host?a=1', 'host#a'],
  ...['ftp://host', 'ftp://host:1', 'file:///host', 'mailto:me@host', 'http:/host'],
  ...['http://host:1?', 'http://host:1/?a=1', 'http://host:1/#a'],
])('%j is no address', (given) => {
  expect(parseAgentUrl(given)).toBeUndefined()
})
