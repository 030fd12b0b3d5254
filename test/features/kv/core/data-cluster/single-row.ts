/** A `DataCluster` of three replicas with one row, whose versions and corruption a test controls. */
import { assertDefined } from '../../../../../src/base/assert.ts'
import type { Millis } from '../../../../../src/base/machine.ts'
import { CorruptRowError, type Entry } from '../../../../../src/base/storage.ts'
import { encodeUtf8 } from '../../../../../src/base/utf8.ts'
import type { EncodedRecord } from '../../../../../src/cluster/record/record-codec.ts'
import { getKeyspaceLabel } from '../../../../../src/cluster/record/record.ts'
import { decodeReplicaRequest } from '../../../../../src/features/kv/core/requests/request-codec.ts'
import type { ReplicaCommand } from '../../../../../src/features/kv/core/requests/request.ts'
import { encodeRowEntry } from '../../../../../src/features/kv/core/row.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../../cluster/fixture.ts'
import { describeResult, type ClientRequest } from './clients.ts'
import { DataCluster } from './data-cluster.ts'
import type { DataNode } from './data-node.ts'

const THREE_NODES = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const KEY = 'apple'

interface ThreeReplicaOptions {
  readonly layout?: EncodedRecord
  /** Overrides the network delay of a request. */
  readonly delay?: (to: string, command: ReplicaCommand) => Millis | undefined
}

/**
 * Creates n1, n2 and n3 as a, b and c, for single requests to one row, by default through a. Reads
 * contact c last, but requests to c are the fastest. Responses take no time.
 */
export function createThreeReplicas({ layout = THREE_NODES, delay }: ThreeReplicaOptions = {}) {
  const cluster = new DataCluster(layout)
  cluster.gossip.behind.add('n3')
  cluster.network.getDelay = (_, to, request) => {
    if (request === undefined) return 0
    const millis = delay?.(to, assertDefined(decodeReplicaRequest(request), 'a request').ask)
    return millis ?? (to === 'n3' ? 1 : 2)
  }
  /** Also lets the messages arrive for which the request does not wait. */
  const send = async (request: ClientRequest) => {
    const result = cluster.clients.start({ key: KEY, isSingle: true, ...request }, 90)
    await cluster.runUntil(() => false, 100)
    return result
  }
  const get = (request: ClientRequest = {}) => send(request).then(describeResult)
  const put = (value: string | null, request: ClientRequest = {}) => get({ ...request, value })
  const getNode = (name: string) => cluster.getNode(name)
  const { down } = cluster.gossip
  return { a: getNode('n1'), b: getNode('n2'), c: getNode('n3'), down, send, put, get }
}

export function createRow(millis: Millis, text: string | null): Entry {
  return encodeRowEntry({
    keyspace: getKeyspaceLabel(assertDefined(THREE_NODES.record.keyspaces[0], 'a keyspace')),
    key: encodeUtf8(KEY),
    stamp: { millis, counter: 0, hostId: hostIdFor('n1') },
    value: text === null ? null : encodeUtf8(text),
  })
}

/** Makes the row unreadable on each node's disk, until it is written again. */
export function corruptRow(...nodes: DataNode[]): void {
  const isRow = (key: Uint8Array): boolean => key.join() === createRow(0, null).key.join()
  for (const { storage } of nodes) {
    const get = storage.get.bind(storage)
    const write = storage.write.bind(storage)
    let isCorrupt = true
    storage.get = (key) =>
      isCorrupt && isRow(key)
        ? Promise.reject(new CorruptRowError(key, 'wrong checksum'))
        : get(key)
    storage.write = (changes) => {
      if (changes.some(({ key }) => isRow(key))) isCorrupt = false
      return write(changes)
    }
  }
}
