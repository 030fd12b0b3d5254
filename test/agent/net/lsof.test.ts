/** Reading the field output of `lsof`, as its manual page defines it. */
import { expect, test } from '@jest/globals'
import { parseConnections } from '../../../src/agent/net/lsof.ts'

const parse = (name: string, state: string): unknown =>
  parseConnections(`p12\0\nf7\0n${name}\0TST=${state}\0TQR=0\0\n`)

test.each([
  ['127.0.0.1:50000->127.0.0.1:7980', 'ESTABLISHED', '127.0.0.1'],
  ['[::1]:50000->[::1]:7980', 'FIN_WAIT_2', '::1'],
  ['[::ffff:127.0.0.1]:50000->[::ffff:127.0.0.1]:7980', 'FIN_WAIT1', '127.0.0.1'],
  ['[::127.0.0.1]:50000->[::127.0.0.1]:7980', 'ESTABLISHED', '127.0.0.1'],
])('%s in the state %s is a connection', (name, state, host) => {
  expect(parse(name, state)).toEqual([
    { localHost: host, localPort: 50_000, remoteHost: host, remotePort: 7980 },
  ])
})

test('a listener, a closed socket and a line that was cut off are none', () => {
  expect(parse('127.0.0.1:7980', 'LISTEN')).toEqual([])
  expect(parse('127.0.0.1:50000->127.0.0.1:7980', 'CLOSED')).toEqual([])
  expect(parseConnections('f7\0n127.0.0.1:50000->127.0.0.1:79')).toEqual([])
})
