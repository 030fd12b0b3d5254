/** Tests detecting listening TCP ports from the kernel's socket tables. */
import { expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { createServer } from 'node:net'
import {
  ListeningPorts,
  parseListeningSockets,
  findListeningSockets,
} from '../../../src/features/services/agent/listening-ports.ts'
import { freePort } from '../../harness/ports.ts'

const PROC_NET_TCP = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0500000A:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0 0 10 0
   1: 0100007F:1F91 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 2 1 0 100 0 0 10 0
   2: 0500000A:1F92 0600000A:1F90 01 00000000:00000000 00:00000000 00000000     0        0 3 1 0 20 4 30 10 -1
  sl  local_address                         remote_address                        st tx_queue
   0: 00000000000000000000000000000000:1F93 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4 1
   1: 000080FE00000000FF005450B6E6D8FE:1F94 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4 1
   2: 0000000000000000FFFF00000500000A:1F95 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4 1
`

test("listening addresses are parsed from the kernel's TCP tables", () => {
  const listeners = parseListeningSockets(PROC_NET_TCP)
  const isListening = (host: string, port: number): boolean =>
    findListeningSockets(listeners, host, port).length > 0
  expect(isListening('10.0.0.5', 8080)).toBe(true)
  expect(isListening('10.0.0.6', 8080)).toBe(false)
  expect(isListening('10.0.0.5', 8081)).toBe(false)
  expect(isListening('10.0.0.5', 8082)).toBe(false)
  expect(isListening('10.0.0.5', 8083)).toBe(true)
  expect(isListening('fe80::5054:ff:fed8:e6b6', 8084)).toBe(true)
  expect(isListening('10.0.0.5', 8085)).toBe(true)
})

const testOnLinux = process.platform === 'linux' ? test : test.skip

testOnLinux('a local server is detected while it listens, without connecting to it', async () => {
  let connections = 0
  const server = createServer(() => connections++)
  const port = await freePort()
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  const listeners = new ListeningPorts()
  const isListeningAt = (now: number): boolean =>
    findListeningSockets(listeners.poll(now) ?? new Map(), '127.0.0.1', port).length > 0
  expect(isListeningAt(0)).toBe(true)
  await new Promise((resolve) => server.close(resolve))
  // The table may be reread only later, because other processes can keep the socket count
  // unchanged.
  expect(isListeningAt(0) && isListeningAt(5000)).toBe(false)
  expect(connections).toBe(0)
  listeners.close()
})

testOnLinux('running out of file descriptors does not make all servers look stopped', () => {
  const code = `
    import { openSync } from 'node:fs'
    import { createServer } from 'node:net'
    import { ListeningPorts } from './src/features/services/agent/listening-ports.ts'
    const server = createServer().listen(0, '127.0.0.1', () => {
      const listeners = new ListeningPorts()
      listeners.poll(0)
      createServer().listen(0, '127.0.0.1', () => {
        try { for (;;) openSync('/dev/null', 'r') } catch {}
        process.stdout.write(String(listeners.poll(100)?.has(server.address().port)))
        process.exit()
      })
      process.stdout.write('')
    })`
  const script = 'ulimit -n 200; exec "$0" --input-type=module -e "$1"'
  expect(execFileSync('sh', ['-c', script, process.execPath, code], { encoding: 'utf8' })).toBe(
    'true',
  )
})
