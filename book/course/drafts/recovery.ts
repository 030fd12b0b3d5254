/** The versions of `recovery.ts` that chapter 31 has the reader write and then repair. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { changeRequestFrom } from '../given/agreed.ts'
import type { NodeEvent } from '../given/node.ts'
import { Recovery } from '../skeleton/recovery.ts'

/** Requests the removal of each node that its failure detector considers down. */
export class RemoveAtOnce extends Recovery {
  /** When each peer was declared dead; undefined until the next tick supplies the time. */
  private readonly downSince = new Map<Address, Millis | undefined>()
  protected readonly timeout: Millis = 0

  override noticed(event: NodeEvent): void {
    if (event.kind === 'up') this.downSince.delete(event.peer)
    if (event.kind === 'down') this.downSince.set(event.peer, undefined)
  }

  override due(now: Millis): void {
    this.wakeAt = now + 1000
    if (this.shouldJoin()) this.pass('joining', ['join'], now)
    for (const [peer, since = now] of this.downSince) {
      this.downSince.set(peer, since)
      if (now - since >= this.timeout) this.pass('joining', ['leave', peer], now)
    }
  }

  protected shouldJoin(): boolean {
    return false
  }
}

export class AlwaysRejoin extends RemoveAtOnce {
  protected override shouldJoin(): boolean {
    return this.rows.ring.granted[this.self]?.to === 'out'
  }
}

export class RejoinUnlessLeft extends AlwaysRejoin {
  private hasLeft = false

  override noticed(event: NodeEvent): void {
    super.noticed(event)
    if (event.kind === 'fact' && event.key === 'wish' && event.of === this.self)
      this.hasLeft = changeRequestFrom(event.value).to === 'out'
  }

  protected override shouldJoin(): boolean {
    return !this.hasLeft && super.shouldJoin()
  }
}

export class RemoveAfterTimeout extends RejoinUnlessLeft {
  protected override readonly timeout = 20_000
}
