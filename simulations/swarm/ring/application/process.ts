/** What the checkers know of the process in which an instance of the application runs. */
import type { Millis } from '../../../../src/base/machine.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { VirtualHost } from '../../../engine/host.ts'

export class ApplicationProcess {
  readonly host: VirtualHost
  readonly hostId: HostId
  private readonly startCount: number
  /** Set once a graceful stop has ended: when the process last resumed from a pause. */
  private finalResumeAt: Millis | undefined

  constructor(host: VirtualHost) {
    this.host = host
    this.hostId = host.hostId
    this.startCount = host.startCount
  }

  get isRunning(): boolean {
    return this.host.isRunningSince(this.startCount)
  }

  /** Whether the process has ended without a complete graceful stop. */
  get wasKilled(): boolean {
    return !this.isRunning && this.finalResumeAt === undefined
  }

  /** Whether the simulator has paused the process at or after this time. */
  wasPausedSince(time: Millis): boolean {
    return (this.finalResumeAt ?? this.host.pausedUntil / 1000) >= time
  }

  recordGracefulStop(): void {
    this.finalResumeAt = this.host.pausedUntil / 1000
  }
}
