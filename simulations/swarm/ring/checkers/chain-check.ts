/** Applies the checks of the record chain to a scenario that runs outside the ring swarm. */
import type { Millis } from '../../../../src/base/machine.ts'
import type { NodeEvent } from '../../../../src/node/node.ts'
import type { Check, HostStep } from '../../../checkers/check.ts'
import type { CheckContext } from '../../../checkers/check-context.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { OutageLog } from './outage-log.ts'
import { RecordChainChecks } from './record-chain-checks.ts'

export class ChainCheck implements Check {
  readonly name = 'chain'
  private readonly chain: RecordChainChecks
  /** The hosts that have started; bounded by the scenario. */
  private readonly hosts: VirtualHost[] = []
  private now: Millis = 0

  constructor({ report }: CheckContext) {
    this.chain = new RecordChainChecks(() => this.hosts, {
      outages: new OutageLog(),
      now: () => this.now,
      reportViolation: (_, host, what) => report(host, what),
      // These serve the swarm's statistics and its checks of rows and lock voters.
      count: () => undefined,
      onRecordCommitted: () => [],
      onChainExtended: () => undefined,
      onRecovery: () => undefined,
    })
  }

  onStart({ host }: HostStep): void {
    if (!this.hosts.includes(host)) this.hosts.push(host)
  }

  onStep({ host, now }: HostStep): void {
    this.now = now
    this.chain.afterStep(host)
  }

  onEvent(event: NodeEvent, { node }: VirtualHost): void {
    const { requestCheck } = this.chain
    if (event.kind === 'ring.intended') requestCheck.recordOperatorRequest(event.id)
    if (event.kind === 'ring.proposed')
      requestCheck.recordRequests(node?.lazyRingView().pendingRequests ?? [])
  }
}
