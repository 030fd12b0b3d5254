/** Checks the guarantee of channels against the messages that the instances send and receive. */
import { at } from '../../../../src/base/assert.ts'
import { getOrCompute } from '../../../../src/base/collections/cache.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { RingChecks } from '../checkers/ring-checks.ts'
import type { ApplicationProcess } from './process.ts'

interface Message {
  readonly from: HostId
  readonly to: HostId
  isDelivered: boolean
  /** Whether the sender was told that the message did not arrive. */
  isReportedAbsent: boolean
}

export class ChannelChecks {
  private readonly checks: RingChecks
  /** By number, which rises with each send of any instance. Bounded by the run. */
  private readonly messages: Message[] = []
  /** The number of the last message, by recipient and sender. Bounded by the run's processes. */
  private readonly lastDelivered = new Map<ApplicationProcess, Map<HostId, number>>()

  constructor(checks: RingChecks) {
    this.checks = checks
  }

  /** @returns the message's number */
  onSend({ hostId: from }: ApplicationProcess, to: HostId): number {
    return this.messages.push({ from, to, isDelivered: false, isReportedAbsent: false }) - 1
  }

  onDelivery(recipient: ApplicationProcess, from: HostId, number: number): void {
    const message = at(this.messages, number)
    const bySender = getOrCompute(this.lastDelivered, recipient, () => new Map<HostId, number>())
    const last = bySender.get(from) ?? -1
    this.checks.count('messages delivered')
    if (message.from !== from || message.to !== recipient.hostId)
      this.report(recipient, `receives message ${number}, which has another sender or recipient`)
    else if (message.isDelivered) this.report(recipient, `receives message ${number} again`)
    else if (number < last) this.report(recipient, `receives message ${number} after ${last}`)
    else if (message.isReportedAbsent)
      this.report(recipient, `receives message ${number}, which its sender knows as undelivered`)
    message.isDelivered = true
    bySender.set(from, number)
  }

  onSuccess(sender: ApplicationProcess, number: number): void {
    if (!at(this.messages, number).isDelivered)
      this.report(sender, `sends message ${number} successfully, but it was not delivered`)
  }

  onFailure(sender: ApplicationProcess, number: number, code: string): void {
    const message = at(this.messages, number)
    if (code !== 'channel.absent') return
    message.isReportedAbsent = true
    this.checks.count('messages not delivered')
    if (message.isDelivered)
      this.report(sender, `is told that message ${number} is undelivered, but it arrived`)
  }

  private report({ host }: ApplicationProcess, what: string): void {
    this.checks.reportViolation('channels', host, what)
  }
}
