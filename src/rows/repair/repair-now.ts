/** Implements `murmur repair now`, which makes all nodes repair a keyspace ahead of schedule. */
import { encodeUtf8, readUtf8 } from '../../base/utf8.js'
import type { NodeSight } from '../node-sight.js'
import { unknownQuestion, type Rpc, type Service } from '../../base/rpc.js'
import type { Proving } from '../../cluster/reports/proof.js'
import type { HostId } from '../../gossip/identity.js'

const NOW = 'hasten/now'
const ASKED = { timeout: 2000 }

export interface RepairNowParts {
  readonly rpc: Pick<Rpc, 'ask'>
  readonly proving: Pick<Proving, 'hasten'>
  readonly sight: Pick<NodeSight, 'self' | 'record' | 'isPresent' | 'addressOf' | 'keepsRows'>
}

export class RepairNow implements Pick<Service, 'answer'> {
  private readonly parts: RepairNowParts

  constructor(parts: RepairNowParts) {
    this.parts = parts
  }

  /**
   * Triggers repair on all nodes that store rows.
   *
   * @param keyspace the keyspace's label; undefined for all keyspaces
   * @returns the nodes that were notified, and those that could not be reached
   */
  async hasten(
    keyspace?: string,
  ): Promise<{ readonly told: readonly HostId[]; readonly silent: readonly HostId[] }> {
    const { sight, proving } = this.parts
    proving.hasten(keyspace)
    const others = (sight.record?.members ?? [])
      .map(({ hostId }) => hostId)
      .filter((hostId) => hostId !== sight.self && sight.keepsRows(hostId))
    const heard = await Promise.all(others.map((hostId) => this.tell(hostId, keyspace)))
    return {
      told: [sight.self, ...others.filter((_, i) => heard[i])],
      silent: others.filter((_, i) => heard[i] === false),
    }
  }

  answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method !== NOW) return Promise.reject(unknownQuestion(method))
    const keyspace = readUtf8(body)
    if (keyspace === undefined)
      return Promise.reject(new Error('malformed keyspace name in a repair request'))
    this.parts.proving.hasten(keyspace === '' ? undefined : keyspace)
    return Promise.resolve(new Uint8Array())
  }

  private async tell(hostId: HostId, keyspace = ''): Promise<boolean> {
    const { rpc, sight } = this.parts
    const address = sight.isPresent(hostId) ? sight.addressOf(hostId) : undefined
    if (address === undefined) return false
    return rpc.ask(address, NOW, encodeUtf8(keyspace), ASKED).then(
      () => true,
      () => false,
    )
  }
}
