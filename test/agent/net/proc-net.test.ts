import { expect, test } from '@jest/globals'
import { parseSocketOwners, parseSocketRows } from '../../../src/agent/net/proc-net.ts'

const START =
  '   3: 0100007F:C000 0100007F:1F2C 01 00000000:00000000 00:00000000 00000000  1000        0'
const OWNER = {
  localPort: 49_152,
  remoteHost: '127.0.0.1',
  remotePort: 7980,
  uid: 1000,
  inode: '42',
}

test("the user of a socket is read from Linux's and gVisor's tables, and its timers only from Linux's", () => {
  const linux = `${START} 42 1 0000000000000000 20 4 30 10 -1\n`
  const gVisor = `${START}       42 1 0000000000000000 0 0 0 0 -1\n`
  expect(parseSocketOwners(linux + gVisor)).toMatchObject([OWNER, OWNER])
  expect(parseSocketRows(linux)).toMatchObject([OWNER])
  expect(parseSocketRows(gVisor)).toEqual([])
})
