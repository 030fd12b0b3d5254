/** Implements `murmur repair now`, which makes all nodes repair a keyspace ahead of schedule. */
import { encodeUtf8, readUtf8 } from '../../../../base/utf8.ts'
import type { ClusterView } from '../cluster-view.ts'
import { unknownMethodError, type Rpc, type Service } from '../../../../base/rpc.ts'
import type { RepairControl } from '../../../../reports/repair-progress.ts'
import type { HostId } from '../../../../gossip/identity.ts'

const REPAIR_NOW_METHOD = 'hasten/now'
const CALL_OPTIONS = { timeout: 2000 }

export interface RepairNowDeps {
  readonly rpc: Pick<Rpc, 'ask'>
  readonly repairer: Pick<RepairControl, 'triggerRepair'>
  readonly cluster: Pick<ClusterView, 'self' | 'record' | 'isPresent' | 'addressOf' | 'storesRows'>
}

export class RepairNow implements Pick<Service, 'answer'> {
  private readonly deps: RepairNowDeps

  constructor(deps: RepairNowDeps) {
    this.deps = deps
  }

  /**
   * Triggers repair on all nodes that store rows.
   *
   * @param keyspace the keyspace's label; undefined for all keyspaces
   * @returns the nodes that were notified, and those that could not be reached
   */
  async triggerRepair(
    keyspace?: string,
  ): Promise<{ readonly notified: readonly HostId[]; readonly unreachable: readonly HostId[] }> {
    const { cluster, repairer } = this.deps
    repairer.triggerRepair(keyspace)
    const others = (cluster.record?.members ?? [])
      .map(({ hostId }) => hostId)
      .filter((hostId) => hostId !== cluster.self && cluster.storesRows(hostId))
    const acknowledged = await Promise.all(others.map((hostId) => this.notify(hostId, keyspace)))
    return {
      notified: [cluster.self, ...others.filter((_, i) => acknowledged[i])],
      unreachable: others.filter((_, i) => acknowledged[i] === false),
    }
  }

  answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method !== REPAIR_NOW_METHOD) return Promise.reject(unknownMethodError(method))
    const keyspace = readUtf8(body)
    if (keyspace === undefined)
      return Promise.reject(new Error('malformed keyspace name in a repair request'))
    this.deps.repairer.triggerRepair(keyspace === '' ? undefined : keyspace)
    return Promise.resolve(new Uint8Array())
  }

  private async notify(hostId: HostId, keyspace = ''): Promise<boolean> {
    const { rpc, cluster } = this.deps
    const address = cluster.isPresent(hostId) ? cluster.addressOf(hostId) : undefined
    if (address === undefined) return false
    return rpc.ask(address, REPAIR_NOW_METHOD, encodeUtf8(keyspace), CALL_OPTIONS).then(
      () => true,
      () => false,
    )
  }
}
