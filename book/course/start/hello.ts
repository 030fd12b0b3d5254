/** An example module: greets every peer once, and replies to greetings. */
import type { Address } from '../../../src/base/machine.ts'
import { Part, type Start } from '../given/node.ts'

export class Hello extends Part {
  private readonly peers: readonly Address[]

  constructor({ peers, now }: Start) {
    super()
    this.peers = peers
    this.wakeAt = now
  }

  override due(): void {
    this.wakeAt = Infinity
    for (const peer of this.peers) this.send(peer, 'hello?')
  }

  override receive(from: Address, [word]: readonly string[]): void {
    if (word === 'hello?') this.send(from, 'hello')
    else this.tell({ kind: 'up', peer: from })
  }
}
