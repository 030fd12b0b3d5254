/**
 * The lock of a removal episode. Checks that the loss and removal of a datacenter give it no second
 * holder, and do not lower its fencing token.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'
import type { LostSide } from './lost-side.ts'

/** Covers the lease grace period after a reset of the lock state. */
const LOCK_TIMEOUT_MS: Millis = 90_000
const POLL_INTERVAL_MS: Millis = 250
const LOCK_NAME = 'episode'
/** Above the request IDs of other lock clients. */
const FIRST_CLAIM = 1_000_000

/** The request IDs of an episode. */
export const CLAIMS = {
  beforeLoss: FIRST_CLAIM,
  afterRecovery: FIRST_CLAIM + 1,
  ofLostSide: FIRST_CLAIM + 2,
}

export class EpisodeLock {
  private readonly world: World
  private readonly lost: LostSide
  private readonly reportViolation: (what: string) => void
  /** The fencing tokens granted to survivors, in order. */
  private readonly tokens: number[] = []
  /** The process of the survivor that holds the lock, for as long as it runs. */
  private holder: { readonly host: VirtualHost; readonly startCount: number } | undefined

  constructor(world: World, lost: LostSide, reportViolation: (what: string) => void) {
    this.world = world
    this.lost = lost
    this.reportViolation = reportViolation
  }

  request(host: VirtualHost, claim: number): void {
    this.world.sendCommand(host, {
      kind: 'lock.acquire',
      claims: [{ claim, name: LOCK_NAME, note: '' }],
    })
  }

  /** Requests the lock, and runs the world until it is granted. */
  async acquire(host: VirtualHost, claim: number): Promise<void> {
    const earlierGrants = this.tokens.length
    const isGranted = (): boolean => this.tokens.length > earlierGrants
    this.request(host, claim)
    const waited = await this.world.runAsyncUntil(isGranted, LOCK_TIMEOUT_MS, POLL_INTERVAL_MS)
    if (waited === undefined) this.reportViolation(`${host.name} was granted no lock`)
  }

  handleEvent({ by, event }: Parameters<World['onEvent']>[0]): void {
    if (!('claim' in event) || event.claim < FIRST_CLAIM) return
    if (event.kind === 'lock.lost' && by === this.holder?.host.name) this.holder = undefined
    if (event.kind === 'lock.granted') this.handleGrant(this.world.host(by), event.token)
  }

  private handleGrant(host: VirtualHost, token: number): void {
    if (this.lost.hosts.includes(host)) return this.lost.handleSuccess(host, 'is granted a lock')
    if (this.holder?.host.isRunningSince(this.holder.startCount) === true)
      this.reportViolation(`${host.name} and ${this.holder.host.name} hold one lock`)
    if (token <= (this.tokens.at(-1) ?? 0)) this.reportViolation('a fencing token fell')
    this.holder = { host, startCount: host.startCount }
    this.tokens.push(token)
  }
}
