/** The process that emulates the other members of a large ring. They publish what agents with a store do. */
import * as v from 'valibot'
import * as keys from '../../src/base/metadata-keys.ts'
import { encodeLoad, hashKeyspace } from '../../src/cluster/changes/wire/load-metadata.ts'
import { getKeyspaceLabel } from '../../src/cluster/record/record.ts'
import {
  encodeRepairMetadata,
  MAX_REPORTED_KEYSPACES,
} from '../../src/reports/metadata/repair-metadata.ts'
import { encodeRequestRate } from '../../src/reports/request-rate.ts'
import { encodeServices } from '../../src/reports/metadata/service-metadata.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { EmulatedCluster } from '../size/emulated-cluster.ts'
import { serveEmulatedHistory } from '../size/emulated-history.ts'
import { listKeyspaces, listServices, listTags } from './contents.ts'

const KEYSPACE_BYTES = 1_000_000

const sizes = v.parse(v.record(v.string(), v.number()), JSON.parse(process.argv[2] ?? ''))
const { seed = 1, members = 1, hosts = 0, tokens = 1, services = 1, tags = 1, racks = 3 } = sizes
const replication = networkTopologyStrategy({ dc1: 3 })
const keyspaces = listKeyspaces(sizes['keyspaces'] ?? 1).map((name) => ({
  name,
  replication,
  born: 1,
}))
const reported = keyspaces.slice(0, MAX_REPORTED_KEYSPACES)
const repaired = { upTo: Date.now(), since: 0, marks: 0, waitsFor: [] }

function listMetadata(isInRing: boolean): { key: string; value: Uint8Array | null }[] {
  const published = listServices(services).map((each) => ({ ...each, host: '', texts: [] }))
  const loads = new Map(reported.map((each) => [hashKeyspace(each), KEYSPACE_BYTES]))
  const progress = reported.map((each) => ({ keyspace: getKeyspaceLabel(each), ...repaired }))
  const store = [
    { key: keys.LOAD_METADATA_KEY, value: encodeLoad(KEYSPACE_BYTES * keyspaces.length, loads) },
    { key: keys.REQUEST_RATE_METADATA_KEY, value: encodeRequestRate(100) },
    {
      key: keys.REPAIR_METADATA_KEY,
      value: encodeRepairMetadata({ keyspaces: progress, hints: [] }),
    },
  ]
  return [
    ...listTags(tags),
    ...(isInRing ? store : []),
    { key: keys.SERVICES_METADATA_KEY, value: encodeServices(published) },
  ]
}

const options = { seed, tokens, racks, applicationHosts: hosts, keyspaces, listMetadata }
const cluster = new EmulatedCluster(members - 1 + hosts, true, options)
serveEmulatedHistory(cluster)
await cluster.listen()
process.send?.({})
