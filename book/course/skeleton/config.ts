/** A configuration service with watches on the Raft log, and a client that routes by the ring. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import type { Ring } from '../given/agreed.ts'
import type { Change } from '../given/config.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'

// ANCHOR: service
/** Runs on each server, beside the module `log`. */
export class ConfigServer extends Part {
  /** Every change so far. Revision r is at index r - 1. */
  protected readonly history: Change[] = []

  override receive(_from: Address, _words: readonly string[], _now: Millis): void {
    // 2. A put: respond if its outcome is known, or else submit it to the log.
    // 5. A watch: respond with the changes after its revision, or hold it until there is one.
  }

  override noticed(_event: NodeEvent): void {
    // 3, 4. Apply each committed put once, and respond to its client.
    // 5. Respond to the watches that are held.
  }
}

export class ConfigClient extends Part {
  protected readonly self: Address
  protected readonly servers: readonly Address[]
  /** The last revision that was delivered to the application. */
  protected revision = 0

  constructor({ self, now }: Start, servers: readonly Address[]) {
    super()
    this.self = self
    this.servers = servers
    this.wakeAt = now
  }

  /** `put ID KEY VALUE EXPECTED`. */
  override command(_words: readonly string[], _now: Millis): void {
    // 1. Record the put, and send it to every server.
  }

  override due(now: Millis): void {
    this.wakeAt = now + 1000
    // 1. Retry the puts that have no outcome.
    // 6. Send a watch to the next server.
  }

  override receive(_from: Address, _words: readonly string[], _now: Millis): void {
    // 1. An outcome: emit `acked` or `failed`, once.
    // 7. Changes: emit them in order, and watch again.
  }
}
// ANCHOR_END: service

// ANCHOR: router
export class Router extends Part {
  protected readonly seeds: readonly Address[]
  /** A cache, which may be outdated. Undefined until a server has sent a ring. */
  protected ring: Ring | undefined

  constructor(_start: Start, seeds: readonly Address[]) {
    super()
    this.seeds = seeds
  }

  /** `read ID KEY`. */
  override command(_words: readonly string[], _now: Millis): void {
    // 8. Record the read, and send it to a replica of the key. Without a ring, ask a seed first.
  }

  override due(_now: Millis): void {
    this.wakeAt = NEVER
    // 9. After a timeout, try the next replica and refresh the ring.
  }

  override receive(_from: Address, _words: readonly string[], _now: Millis): void {
    // 10. `value`: complete the read. `ring`: cache it if it is newer, and resend the reads.
  }
}
// ANCHOR_END: router
