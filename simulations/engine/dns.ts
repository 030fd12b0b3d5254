/**
 * DNS names that list all processes of a cluster, as a headless service of Kubernetes does. Answers
 * are stale: an address stays listed for a while after its process has ended.
 */
import { NEVER, type Address, type Millis } from '../../src/base/machine.ts'
import type { VirtualHost } from './host.ts'

interface DnsRecord {
  readonly host: VirtualHost
  readonly address: Address
  /** Known only once the host starts again. Until then, the host has this time. */
  endedAt: Millis | undefined
}

export class SimulatedDns {
  private readonly lag: Millis
  /** Bounded by the starts of a run. */
  private readonly records: DnsRecord[] = []

  constructor(lag: Millis) {
    this.lag = lag
  }

  /** Lists a host whose process is about to start. */
  register(host: VirtualHost): void {
    for (const record of this.records) if (record.host === host) record.endedAt ??= host.diedAt
    this.records.push({ host, address: host.address, endedAt: undefined })
  }

  /** Returns the addresses of a host's seeds. It must be running or about to start. */
  lookUp(client: VirtualHost, now: Millis): Address[] {
    const listed = this.records.filter(({ host, endedAt }) => {
      const end = endedAt ?? (host === client || host.node !== undefined ? NEVER : host.diedAt)
      return now < end + this.lag && (client.seedNames?.includes(host.name) ?? true)
    })
    return [...new Set(listed.map(({ address }) => address))]
  }
}
