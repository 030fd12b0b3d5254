/** Lets every instance contend for one lock, and records the holds as the instances see them. */
import type { Millis } from '../../../src/base/machine.ts'
import type { VirtualHost } from '../../engine/host.ts'
import type { World } from '../../engine/world.ts'

export interface Hold {
  readonly by: string
  readonly token: number
  readonly grantedAt: Millis
  endedAt: Millis | undefined
}

export class Contenders {
  /** In the order of their grants. */
  readonly holds: Hold[] = []
  private readonly world: World
  /** The names of the instances that have lost their hold, and have yet to ask again. */
  private readonly idle = new Set<string>()
  private lastClaim = 0

  constructor(world: World) {
    this.world = world
    world.onEvent = ({ by, event }) => {
      if (event.kind === 'lock.granted')
        this.holds.push({ by, token: event.token, grantedAt: world.now, endedAt: undefined })
      if (event.kind !== 'lock.lost') return
      this.endHold(by)
      this.idle.add(by)
    }
  }

  get current(): readonly Hold[] {
    return this.holds.filter(({ endedAt }) => endedAt === undefined)
  }

  contend(host: VirtualHost): void {
    const claims = [{ claim: ++this.lastClaim, name: 'leader', note: '' }]
    this.world.sendCommand(host, { kind: 'lock.acquire', claims })
  }

  contendAgain(): void {
    for (const host of this.world.hosts) if (this.idle.delete(host.name)) this.contend(host)
  }

  endHold(by: string): void {
    for (const hold of this.current) if (hold.by === by) hold.endedAt = this.world.now
  }
}
