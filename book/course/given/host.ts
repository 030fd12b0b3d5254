/** Runs the reader's node in a real process, for `npm run mine -- up 5` and for a release. */
import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { monotonic } from '../../../src/agent/system/clock.ts'
import { Driver } from '../../../src/agent/driver.ts'
import type { Address } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import { readUtf8 } from '../../../src/base/utf8.ts'
import type * as io from '../solution/io.ts'
import { Mistake } from './cluster.ts'
import { Journal } from './journal.ts'
import { Node, type NodeEvent, type Parts, type Start } from './node.ts'

/** The reader's modules, and the classes of chapter 30. */
export type NodeCode = typeof io & { readonly partsOf: (start: Start) => Parts }

interface HostOptions {
  readonly self: Address
  readonly peers: readonly Address[]
  readonly dataDir: string
  /** All nodes of the cluster share this key. */
  readonly key: Uint8Array
  readonly onEvent: (event: NodeEvent) => void
  /** Called for each authentic message. */
  readonly onMessage?: (from: Address) => void
}

/** Passes a command to a module, such as `rows read 1 breakfast`. */
export type SendCommand = (words: readonly string[]) => void

// The message of a `Mistake` is complete. Its stack would only point into the course's code.
process.on('uncaughtException', (error) => {
  console.error(error instanceof Mistake ? error.message : error)
  process.exit(1)
})

// ANCHOR: host
export async function startHost(code: NodeCode, options: HostOptions): Promise<SendCommand> {
  const { self, peers } = options
  const journal = await new Journal(new code.DiskLog(join(options.dataDir, 'log'))).read()
  const cipher = new code.Cipher(options.key)
  // As in the simulator, a restarted node must not draw the same numbers again.
  const random = Random.from(randomInt(2 ** 32))
  const founders = [self, ...peers].sort()
  const start = { program: 1, self, peers, founders, random, now: monotonic(), disk: journal.texts }
  const driver = new Driver(new Node(code.partsOf(start)), {
    send: (to, bytes) => {
      transport.send(to, cipher.seal(bytes))
    },
    persist: (ticket, key, bytes) => {
      const text = readUtf8(bytes ?? new Uint8Array()) ?? ''
      void journal.save(key, text).then(() => driver.stored(ticket, true))
    },
    event: options.onEvent,
    stream: () => undefined,
  })
  const transport = new code.Transport(
    self,
    (from, sealed) => {
      const bytes = cipher.open(sealed)
      if (bytes === undefined) return
      options.onMessage?.(from)
      driver.receive(from, bytes, 'datagram')
    },
    () => driver.command(['start']),
  )
  return (words) => driver.command(words)
}
// ANCHOR_END: host
