/**
 * The nodes of a lost datacenter, which are cut off and later return. Clients then send them writes
 * and ask them for a lock. Once they can reach a ring that has removed them, they must soon stop.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { findBannedNode } from '../../../../src/cluster/record/record.ts'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { Exemptions } from '../../../checkers/exemptions.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'
import { findDataAgent } from '../simulated-parts/data-agent.ts'
import { KEYSPACE } from '../keyspace.ts'

/** A node that starts contacts the voters at once. */
const RESTARTED_NOTICE_MS: Millis = 5000
/** A node that kept running retries the members that are down only now and then. */
export const RUNNING_NOTICE_MS: Millis = 45_000
const REQUEST_INTERVAL_MS: Millis = 1000
/** No other client uses this key. */
const KEY = encodeUtf8('lost side')

export class LostSide {
  readonly hosts: readonly VirtualHost[]
  private readonly hostIds: readonly HostId[]
  private readonly world: World
  private readonly exemptions: Exemptions
  private readonly report: (violation: string) => void
  /** When each node must have learned of its removal; bounded by the hosts. */
  private readonly deadlines = new Map<VirtualHost, Millis>()

  constructor(
    world: World,
    hosts: readonly VirtualHost[],
    exemptions: Exemptions,
    report: (violation: string) => void,
  ) {
    this.world = world
    this.hosts = hosts
    this.hostIds = hosts.map(({ hostId }) => hostId)
    this.exemptions = exemptions
    this.report = report
  }

  cutOff(): void {
    const { world, hosts } = this
    world.network.passes = (from, to) => hosts.includes(from) === hosts.includes(to)
  }

  crash(): void {
    for (const host of this.hosts) this.world.crash(host)
  }

  /**
   * Heals the network, and starts the nodes that are down. A host whose disk was deleted after its
   * decommission stays down, because it would join as a new node.
   */
  reconnect(): void {
    const { world } = this
    world.network.passes = () => true
    for (const host of this.hosts)
      if (!host.node && this.hostIds.includes(host.hostId)) world.start(host, world.seedsOf(host))
  }

  /**
   * Reconnects the nodes after their removal, and uses them until they have stopped.
   * @param askForLock requests the lock that a survivor holds or has held
   */
  async returnAfterRemoval(askForLock: (host: VirtualHost) => void): Promise<void> {
    const { world, hosts } = this
    for (const host of hosts)
      this.deadlines.set(host, world.now + (host.node ? RUNNING_NOTICE_MS : RESTARTED_NOTICE_MS))
    const until = Math.max(...this.deadlines.values())
    this.reconnect()
    hosts.forEach(askForLock)
    const listRunning = (): VirtualHost[] => hosts.filter(isRunning)
    while (listRunning().length > 0 && world.now < until + RUNNING_NOTICE_MS) {
      for (const host of listRunning()) this.write(host)
      await world.runAsync(REQUEST_INTERVAL_MS)
    }
    for (const { name } of listRunning()) this.report(`${name} was removed, but keeps running`)
  }

  /** Judges a successful response from a removed node. */
  handleSuccess(host: VirtualHost, what: string): void {
    if (this.world.now >= (this.deadlines.get(host) ?? Infinity))
      this.report(`${host.name} was removed, but ${what}`)
    else this.exemptions.allow('a removed node serves until it reaches a survivor')
  }

  private write(host: VirtualHost): void {
    const row = { keyspace: KEYSPACE, key: KEY, value: KEY, seen: MIN_HLC_TIME }
    findDataAgent(host)?.coordinate((keyValue) => {
      void keyValue.put({ ...row, level: 'LOCAL_QUORUM' }, REQUEST_INTERVAL_MS).then((result) => {
        const isAcknowledged = 'outcome' in result && result.outcome.kind === 'written'
        if (isAcknowledged) this.handleSuccess(host, 'acknowledges a write')
      })
    })
  }
}

/** An agent stops once its decommission has completed, but the simulator lets that node run on. */
function isRunning({ node, hostId }: VirtualHost): boolean {
  const record = node?.record?.record
  return node !== undefined && (record && findBannedNode(record, hostId))?.as !== 'left'
}
