/**
 * A second solution of chapter 24, written on its skeleton. As in the reference, its view is a
 * hash, and any change of a live member's view restarts the window.
 */
import { changeRequestFrom, listed, namesOf, wordOf } from '../../../book/course/given/agreed.ts'
import type { Proposer } from '../../../book/course/given/agreed.ts'
import type { NodeEvent, Start } from '../../../book/course/given/node.ts'
import { Joining as Skeleton } from '../../../book/course/skeleton/joining.ts'
import { hashOf } from '../../../book/course/solution/facts.ts'
import { nextRing } from '../../../book/course/solution/plan.ts'

export class Joining extends Skeleton {
  private readonly views = new Map<string, string>()
  private readonly isDown = new Map<string, boolean>()
  private stable = { fingerprint: '', since: 0 }
  private needed: { epoch: number; since: number } | undefined

  constructor(start: Start, proposer: Proposer) {
    super(start, proposer)
    const own = start.disk.get('wish')
    if (own !== undefined) this.requests.set(this.self, changeRequestFrom(own))
  }

  override command([kind, node = this.self]: readonly string[], now: number): void {
    if (kind === 'change') return this.proposer.propose(listed(this.ring, node), now)
    const to = kind === 'join' ? 'in' : 'out'
    const [last] = [this.ring.granted[node], this.requests.get(node)]
      .flatMap((request) => request ?? [])
      .sort((a, b) => b.number - a.number)
    if (last?.to === to) return
    const request = { to, number: (last?.number ?? 0) + 1 } as const
    this.requests.set(node, request)
    if (node === this.self) this.save('wish', wordOf(request))
  }

  override noticed(event: NodeEvent): void {
    super.noticed(event)
    if (event.kind === 'up' || event.kind === 'down')
      this.isDown.set(event.peer, event.kind === 'down')
    if (event.kind !== 'fact') return
    if (event.key === 'inputs') this.views.set(event.of, event.value)
    if (event.key !== 'wish') return
    const request = changeRequestFrom(event.value)
    if (request.number > (this.requests.get(event.of)?.number ?? 0))
      this.requests.set(event.of, request)
  }

  override due(now: number): void {
    super.due(now)
    const own = this.requests.get(this.self)
    if (own !== undefined) this.publish('wish', wordOf(own), now)
    if (this.listPending().length === 0) this.needed = undefined
    else if (now >= this.computeReadyAt(now)) {
      const next = nextRing(this.ring, this.requests)
      if (next !== undefined) this.proposer.propose(next, now)
    }
  }

  private computeReadyAt(now: number): number {
    const { epoch } = this.ring
    if (this.needed?.epoch !== epoch) this.needed = { epoch, since: now }
    const view = String(hashOf(JSON.stringify([epoch, this.listPending()])))
    this.publish('inputs', view, now)
    const views = namesOf(this.ring.members)
      .filter((name) => this.isDown.get(name) !== true)
      .map((name) => (name === this.self ? view : this.views.get(name)))
    const fingerprint = views.join()
    if (fingerprint !== this.stable.fingerprint) this.stable = { fingerprint, since: now }
    const deadline = this.needed.since + 5 * this.window
    if (views.some((each) => each !== view)) return deadline
    return Math.min(deadline, this.stable.since + this.window)
  }
}
